const FIND = `query ($ref: String!) { topup(by: { ref: $ref }) { owner cents paid } }`;
const CREDIT = `mutation ($ref: String!, $owner: String!, $cents: Int!) {
  updateTopup(by: { ref: $ref }, data: { paid: true }) { topup { id } }
  updateWallet(by: { owner: $owner }, increment: { cents: $cents }) { wallet { id } }
}`;

export async function paymentEvent({ headers, body }, tx) {
  if (!tx.verify(body, headers["payment-signature"])) return;
  const { ref } = JSON.parse(body);
  const { topup } = await tx.admin(FIND, { ref });
  await tx.admin(CREDIT, { ref, owner: topup.owner, cents: topup.cents });
}
