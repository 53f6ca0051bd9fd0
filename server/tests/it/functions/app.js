const record = (tx, text) => tx.admin(`mutation ($text: String!) { createEntry(data: { text: $text }) { entry { id } } }`, { text });

export function double({ n }) {
  return 2 * n;
}

export async function noteChanged(changes, tx) {
  for (const { kind, before, after } of changes) {
    const { text } = after ?? before;
    if (text === "rude") tx.fail("RUDE", "Be polite.");
    if (text === "broken") throw new Error("a detail for the log");
    await record(tx, `${kind} ${text}`);
  }
}

export function send({ request: { to, method, path, then } }, tx) {
  const body = method === "GET" ? {} : { json: { n: 1 } };
  tx.send(to, { method, path, then, context: 7, headers: { "X-Key": "the function's", "X-Own": "kept" }, ...body });
  return true;
}

export async function onReply({ status, body, context }, tx) {
  await record(tx, `${status} ${body} ${context}`);
}

export function later({ name, delay }, tx) {
  tx.later(name, { text: "a job ran" }, delay);
  return true;
}

export async function write({ text }, tx) {
  console.log("writing", text);
  await record(tx, text);
}

export function refuse(_, tx) {
  tx.fail("NEVER", "This job cannot succeed.");
}

export async function onEvent({ headers, body }, tx) {
  if (!tx.verify(body, headers["x-signature"])) return;
  await record(tx, body);
  if (body === "rude") tx.fail("RUDE", "Be polite.");
  if (body === "broken") throw new Error("a detail for the log");
  return { user: tx.user, hasCredential: "authorization" in headers || "cookie" in headers };
}

export function sendMail({ to, kind, token }, tx) {
  if (to.endsWith(".invalid")) return;
  tx.send("provider", { path: "/mail", json: { to, kind, token } });
}

export async function misbehave({ how }, tx) {
  await record(tx, how);
  const kept = [];
  while (how !== "throw") if (how === "allocate") kept.push(new Uint8Array(1 << 20));
  throw new Error("a detail for the log");
}
