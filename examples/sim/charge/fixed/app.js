const OPEN = `mutation ($ref: String!) { createBill(data: { ref: $ref }) { bill { id } } }`;
const BILL = `query ($ref: String!) { bill(by: { ref: $ref }) { paid } }`;
const PAY = `mutation ($ref: String!) { updateBill(by: { ref: $ref }, data: { paid: true }) { bill { id } } }`;

const charge = (ref, tx) => tx.send("payments", { path: "/charges", json: { ref }, then: "settle", context: { ref } });

export async function subscribe({ ref }, tx) {
  await tx.admin(OPEN, { ref });
  charge(ref, tx);
  return true;
}

export async function chase({ ref }, tx) {
  const { bill } = await tx.admin(BILL, { ref });
  if (!bill.paid) charge(ref, tx);
}

export async function settle({ status, context: { ref } }, tx) {
  if (status === 200) await tx.admin(PAY, { ref });
  else tx.later("chase", { ref }, "PT2S");
}
