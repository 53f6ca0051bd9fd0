const FIND = `query ($coupon: Int!) { order(by: { coupon: $coupon }) { id } }`;
const CREATE = `mutation ($data: OrderCreate!) { createOrder(data: $data) { order { id } } }`;

export async function checkout({ coupon }, ctx) {
  const response = await ctx.fetch("payments", { path: "/charges", json: { coupon } }).catch(() => null);
  if (!response?.ok) ctx.fail("NOT_PAID", "The payment has failed.");
  return ctx.call("saveOrder", { coupon });
}

export async function saveOrder({ coupon }, tx) {
  const { order } = await tx.admin(FIND, { coupon });
  if (order) tx.fail("USED_UP", "This coupon is used up.");
  await tx.admin(CREATE, { data: { coupon, paid: true } });
  return true;
}
