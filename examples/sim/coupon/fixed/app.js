const FIND = `query ($coupon: Int!) { order(by: { coupon: $coupon }) { id } }`;
const CREATE = `mutation ($data: OrderCreate!) { createOrder(data: $data) { order { id } } }`;
const PAY = `mutation ($coupon: Int!) { updateOrder(by: { coupon: $coupon }, data: { paid: true }) { order { id } } }`;
const DELETE = `mutation ($coupon: Int!) { deleteOrder(by: { coupon: $coupon }) { deletedId } }`;

export async function checkout({ coupon }, tx) {
  const { order } = await tx.admin(FIND, { coupon });
  if (order) tx.fail("USED_UP", "This coupon is used up.");
  await tx.admin(CREATE, { data: { coupon, paid: false } });
  tx.send("payments", { path: "/charges", json: { coupon }, then: "settle", context: { coupon } });
  return true;
}

export async function settle({ status, context: { coupon } }, tx) {
  await tx.admin(status === 200 ? PAY : DELETE, { coupon });
}
