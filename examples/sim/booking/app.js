const FREE = `mutation ($n: Int!) { updateShow(by: { name: "gala" }, increment: { free: $n }) { show { free } } }`;
const BOOKING = `query ($id: ID!) { booking(by: { id: $id }) { seats } }`;
const DELETE = `mutation ($id: ID!) { deleteBookings(where: { id: { eq: $id } }) { affectedCount } }`;

export async function book({ seats }, tx) {
  await tx.admin(FREE, { n: -seats });
  const { createBooking: { booking } } = await tx.admin(
    `mutation ($seats: Int!) { createBooking(data: { seats: $seats }) { booking { id } } }`, { seats });
  tx.later("release", { id: booking.id, seats }, "PT2S");
  return booking.id;
}

export async function cancel({ id }, tx) {
  const { booking } = await tx.admin(BOOKING, { id });
  if (booking) await release({ id, seats: booking.seats }, tx);
  return booking !== null;
}

export async function release({ id, seats }, tx) {
  await tx.admin(DELETE, { id });
  await tx.admin(FREE, { n: seats });
}
