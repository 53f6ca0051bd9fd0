export async function buyGift({ ref }, ctx) {
  const response = await ctx.fetch("cards", { path: "/cards", json: { ref } }).catch(() => null);
  if (!response?.ok) ctx.fail("NO_CARD", "The card could not be issued.");
  return ctx.call("saveGift", { ref, code: (await response.json()).code });
}

export async function saveGift(data, tx) {
  const { createGift } = await tx.admin(`mutation ($data: GiftCreate!) { createGift(data: $data) { gift { id } } }`, { data });
  return createGift.gift.id;
}
