export const ping = () => null;
export const yearly = () => null;
export const remind = () => null;
export const giveUp = () => null;
export const hasClock = (_, tx) => Date.parse(tx.now) > 0;
export const count = async (_, tx) => (await tx.admin(`{ works { totalCount } }`)).works.totalCount;
export const countLater = (_, ctx) => ctx.call("count", {});

export function queue({ key }, tx) {
  tx.later("remind", { key }, { at: "2100-01-01T00:00:00Z", key });
  tx.send("gallery", { path: `/${key}`, json: { key }, attempts: 2, onGiveUp: "giveUp" });
  return true;
}

export function cancel({ key }, tx) {
  tx.cancel(key);
  return true;
}
