const OPEN = `{ bills(where: { status: { eq: "open" } }, first: 100) { nodes { ref } } }`;
const SET = `mutation ($ref: String!, $status: String!) { updateBill(by: { ref: $ref }, data: { status: $status }) { bill { id } } }`;

export async function recharge(_, tx) {
  const { bills } = await tx.admin(OPEN);
  for (const { ref } of bills.nodes) {
    tx.send("payments", { path: "/charges", json: { ref }, then: "settle", context: { ref } });
  }
}

export async function settle({ status, context: { ref } }, tx) {
  await tx.admin(SET, { ref, status: status === 200 ? "paid" : "open" });
}
