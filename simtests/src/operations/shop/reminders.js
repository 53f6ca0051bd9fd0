// The shop's jobs with keys, and its cron lines.

const RING = `mutation ($job: String!, $subject: String!) { createRing(data: { job: $job, subject: $subject }) { __typename } }`;

export function remind({ key, label, ms, atTime }, tx) {
  tx.later("reminded", label, atTime ? { key, at: new Date(Date.now() + ms) } : { key, delay: `PT${ms / 1000}S` });
}

export function forget({ key }, tx) {
  tx.cancel(key);
}

export async function reminded(label, tx) {
  await tx.admin(RING, { job: "reminded", subject: label });
  if (Math.random() < 0.2) throw new Error("bad luck");
}

export const chimeEven = ({ time }, tx) => tx.admin(RING, { job: "chimeEven", subject: time });
export const chimeOdd = ({ time }, tx) => tx.admin(RING, { job: "chimeOdd", subject: time });
