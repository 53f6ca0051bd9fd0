export async function raise({ ref }, tx) {
  await tx.admin(`mutation ($ref: String!) { createAlert(data: { ref: $ref }) { alert { id } } }`, { ref });
  tx.send("chat", { json: { ref } });
  return true;
}
