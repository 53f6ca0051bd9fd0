const FIND = `query ($ref: String!) { membership(by: { ref: $ref }) { reported } }`;
const CREATE = `mutation ($data: MembershipCreate!) { createMembership(data: $data) { membership { id } } }`;
const UPDATE = `mutation ($ref: String!, $data: MembershipUpdate!) { updateMembership(by: { ref: $ref }, data: $data) { membership { id } } }`;

export async function stripeEvent({ headers, body }, tx) {
  const { t, v1 } = Object.fromEntries((headers["stripe-signature"] ?? "").split(",").map((part) => part.split("=")));
  if (!(Math.abs(Date.now() / 1000 - t) <= 300) || !tx.verify(`${t}.${body}`, v1)) return;
  const { ref, status, created } = JSON.parse(body);
  const { membership } = await tx.admin(FIND, { ref });
  if (!membership) await tx.admin(CREATE, { data: { ref, status, reported: created } });
  else await tx.admin(UPDATE, { ref, data: { status, reported: created } });
}
