// The functions of the simulator's shop. Each is written so that a fault of the database shows in the data.

// Every attempt has a new engine, so this never exceeds 1.
let calls = 0;

const ORDER = `query ($key: String!) { order(by: { key: $key }) { id lines { nodes { id sku quantity } } } }`;
const RESTOCK = `mutation ($sku: String!, $n: Int!) { updateProduct(by: { sku: $sku }, increment: { stock: $n }) { __typename } }`;
const LABEL = `mutation ($id: ID!, $label: String!) { updateLine(by: { id: $id }, data: { label: $label }) { __typename } }`;
const RUN = `mutation ($job: String!, $subject: String!) { createRun(data: { job: $job, subject: $subject }) { __typename } }`;

export async function checkout({ key, address, items, regrets }, tx) {
  calls += 1;
  let caught = null;
  try {
    // The second field fails, and must take the first with it.
    await tx.admin(`mutation {
      mug: updateProduct(by: { sku: "mug" }, increment: { stock: -1 }) { __typename }
      gift: updateProduct(by: { sku: "gift" }, increment: { stock: -1 }) { __typename } }`);
  } catch (error) {
    caught = error.code;
  }
  const lines = [];
  for (const { sku, quantity } of items) {
    const { product } = await tx.admin(`query ($sku: String!) { product(by: { sku: $sku }) { price stock } }`, { sku });
    await tx.admin(`mutation ($sku: String!, $left: Int!) { updateProduct(by: { sku: $sku }, data: { stock: $left }) { __typename } }`,
      { sku, left: product.stock - quantity });
    lines.push({ sku, quantity, price: product.price, label: "new" });
  }
  const token = tx.token();
  const total = lines.reduce((sum, line) => sum + line.price * line.quantity, 0);
  tx.send("payments", { json: { token, address }, then: "charged", context: { token, address } });
  tx.send("texts", { json: { token }, attempts: 1, then: "texted", onGiveUp: "texted", context: { token } });
  tx.later("review", { token, address }, "PT1S");
  const customer = { connect: { id: tx.user.id } };
  const data = { key, address, token, total, calls, caught, customer, luck: Math.random(), lines: { create: lines } };
  const { createOrder } = await tx.admin(`mutation ($data: OrderCreate!) { createOrder(data: $data) { order { id } } }`, { data });
  if (regrets) tx.fail("REGRETTED", "The customer has changed their mind.");
  return createOrder.order.id;
}

// The trigger must see one change of each line, and never the draft.
export async function amend({ key, label }, tx) {
  const lines = (await tx.admin(ORDER, { key })).order?.lines.nodes ?? [];
  await Promise.all(lines.flatMap(({ id }) => [tx.admin(LABEL, { id, label: "draft" }), tx.admin(LABEL, { id, label })]));
  return lines.length;
}

export async function cancel({ key }, tx) {
  const { order } = await tx.admin(ORDER, { key });
  for (const { sku, quantity } of order.lines.nodes) await tx.admin(RESTOCK, { sku, n: quantity });
  await tx.admin(`mutation ($id: ID!) { deleteOrder(by: { id: $id }) { __typename } }`, { id: order.id });
  return order.lines.nodes.length;
}

// Its error names a collection that users cannot see.
export async function pry(_, tx) {
  await tx.admin(`mutation { createProduct(data: { sku: "mug", price: 0, stock: 0 }) { __typename } }`);
}

export async function myOrders(_, tx) {
  const { orders } = await tx.admin(`query ($me: ID!) {
    orders(where: { customer: { id: { eq: $me } } }, first: 100) { nodes { key } } }`, { me: tx.user.id });
  return orders.nodes.map((order) => order.key).sort();
}

export async function anyOrder({ key }, tx) {
  return (await tx.admin(ORDER, { key })).order?.id ?? null;
}

export const claimOrder = anyOrder;

export async function linesChanged(changes, tx) {
  const shown = (line) => (line ? { label: line.label, quantity: line.quantity } : null);
  for (const { kind, id, changedFields, before, after } of changes) {
    const change = { kind, id, changedFields, before: shown(before), after: shown(after) };
    await tx.admin(`mutation ($change: JSON!) { createEntry(data: { change: $change }) { __typename } }`, { change });
  }
}

export async function review({ token }, tx) {
  await tx.admin(RUN, { job: "review", subject: token });
  if (Math.random() < 0.2) throw new Error("bad luck");
}

// The destination answers with the body of the request.
export async function charged({ status, body, context }, tx) {
  const isRight = status === 200 && JSON.parse(body).token === context.token;
  await tx.admin(RUN, { job: isRight ? "charged" : "misanswered", subject: context.token });
}

// The shop hears of each text exactly once: that it was answered, or that it was given up.
export async function texted({ context }, tx) {
  await tx.admin(RUN, { job: "texted", subject: context.token });
}

export async function tick({ time }, tx) {
  await tx.admin(RUN, { job: "tick", subject: time });
}

// It ignores the verdict, which the database must then enforce.
export async function paymentEvent({ headers, body }, tx) {
  tx.verify(body, headers.signature);
  const { token } = JSON.parse(body);
  try {
    await tx.admin(`mutation ($token: String!) {
      updateOrders(where: { token: { eq: $token } }, increment: { payments: 1 }) { affectedCount }
      createEvent(data: { token: $token }) { __typename } }`, { token });
  } catch (error) {
    if (error.code !== "UNIQUE_VIOLATION") throw error;
    return "repeated";
  }
  tx.send("mail", { json: { token } });
  return "paid";
}

// Its result differs in each run.
export async function giveTip({ key }, ctx) {
  await ctx.call("noteTip", { key, stage: "begun" });
  await Promise.allSettled(["cook", "waiter"].map((stage) => ctx.fetch("payments", { json: { tip: key, stage } })));
  await Promise.all(["counted", "shared", "taxed", "ended"].map((stage) => ctx.call("noteTip", { key, stage })));
  return ctx.token();
}

export async function noteTip(data, tx) {
  await tx.admin(`mutation ($data: TipCreate!) { createTip(data: $data) { __typename } }`, { data });
}
