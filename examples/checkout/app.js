// @ts-check
// The shop's functions. Each call is one transaction, and `tx.send` and `tx.later` are part of it: a call that fails
// takes no stock, sends nothing and leaves no job. Amounts stay strings, and the database does their arithmetic.

/** @import { Functions, Reply, Tx } from "./app.d" */

const TIME_TO_PAY = "PT30M";
const LINES_MAX = 100;
const QUANTITY_MAX = 100;
const DAY_MS = 24 * 60 * 60 * 1000;

// What customers call

/** @type {Functions["checkout"]} */
export async function checkout({ items }, tx) {
  if (items.length === 0) return tx.fail("EMPTY", "Add an item.");
  if (items.length > LINES_MAX) return tx.fail("TOO_MANY_LINES", `An order has at most ${LINES_MAX} lines.`);

  const lines = [];
  for (const { sku, quantity } of items) {
    if (quantity < 1 || quantity > QUANTITY_MAX) return tx.fail("QUANTITY", `Order 1 to ${QUANTITY_MAX} of an item.`);
    const { price } = await addStock(tx, sku, -quantity);
    lines.push({ product: { connect: { sku } }, quantity, unitPrice: price });
  }

  const { createOrder } = await tx.admin(
    `mutation ($data: OrderCreate!) {
      createOrder(data: $data) { order { id lines { aggregate { amount { sum } } } } }
    }`,
    { data: { customer: { connect: { id: userId(tx) } }, lines: { create: lines } } },
  );
  const { id } = createOrder.order;
  const { updateOrder } = await tx.admin(
    `mutation ($id: ID!, $sum: Decimal) { updateOrder(by: { id: $id }, data: { total: $sum }) { order { total } } }`,
    { id, sum: createOrder.order.lines.aggregate.amount.sum },
  );

  tx.send("payments", {
    path: "/payments",
    json: { order: id, amount: updateOrder.order.total },
    then: "savePaymentUrl",
    context: { id },
  });
  tx.later("cancelUnpaid", { id }, TIME_TO_PAY);
  return id;
}

/** @type {Functions["cancelOrder"]} */
export async function cancelOrder({ id }, tx) {
  const { order } = await tx.run(`query ($id: ID!) { order(by: { id: $id }) { status customer { id } } }`, { id });
  if (!order || order.customer?.id !== tx.user?.id) return tx.fail("NOT_YOURS", "You have no such order.");
  if (order.status === "PAID") return tx.fail("ALREADY_PAID", "This order is paid.");
  await cancelUnpaid({ id }, tx);
  return id;
}

// What the provider answers and reports

/**
 * Gets the answer to the request of `checkout`. A request that has no answer, or a 5xx, is first sent again.
 * @param {Reply<{ id: string }>} reply
 * @param {Tx} tx
 */
export async function savePaymentUrl({ status, body, context: { id } }, tx) {
  if (status >= 300 || body === null) return cancelUnpaid({ id }, tx);
  await tx.admin(
    `mutation ($id: ID!, $url: String!) { updateOrder(by: { id: $id }, data: { paymentUrl: $url }) { order { id } } }`,
    { id, url: JSON.parse(body).url },
  );
}

/** @type {Functions["paymentEvent"]} */
export async function paymentEvent({ headers, body }, tx) {
  // Without a valid signature, the answer is 401.
  if (!tx.verify(body, headers["payment-signature"])) return;
  const event = JSON.parse(body);
  if (event.type !== "payment.succeeded") return;

  const { seen, order } = await tx.admin(
    `query ($eventId: String!, $id: ID!) {
      seen: paymentEvent(by: { eventId: $eventId }) { id }
      order(by: { id: $id }) { id number status total customer { email } }
    }`,
    { eventId: event.id, id: event.order },
  );
  if (seen) return tx.fail("REPEATED", "This event has been handled already.");
  if (!order) return tx.fail("UNKNOWN_ORDER", "There is no such order.");
  if (order.status === "PAID") return tx.fail("ALREADY_PAID", "This order is paid.");
  if (event.amount !== order.total) return tx.fail("WRONG_AMOUNT", `The total is ${order.total}.`);

  await tx.admin(
    `mutation ($eventId: String!, $id: ID!) {
      createPaymentEvent(data: { eventId: $eventId, order: { connect: { id: $id } } }) { paymentEvent { id } }
    }`,
    { eventId: event.id, id: order.id },
  );
  if (order.status === "CANCELLED") {
    // The payment came too late: another customer may have the items by now.
    tx.send("payments", { path: "/refunds", json: { order: order.id, amount: order.total } });
    return;
  }
  await tx.admin(
    `mutation ($id: ID!, $day: Date!) {
      updateOrder(by: { id: $id }, data: { status: PAID, paidOn: $day }) { order { id } }
    }`,
    { id: order.id, day: dayOf(tx.now) },
  );
  mail(tx, order.customer.email, `Order ${order.number} is confirmed`, `We have received ${order.total}. Thank you!`);
}

// Jobs

/**
 * Cancels an order and returns its items to stock, unless it is paid or cancelled by now.
 * @param {{ id: string }} order
 * @param {Tx} tx
 */
export async function cancelUnpaid({ id }, tx) {
  const { order } = await tx.admin(
    `query ($id: ID!, $first: Int!) {
      order(by: { id: $id }) { status lines(first: $first) { nodes { quantity product { sku } } } }
    }`,
    { id, first: LINES_MAX },
  );
  if (order?.status !== "PENDING") return;

  for (const { product, quantity } of order.lines.nodes) await addStock(tx, product.sku, quantity);
  await tx.admin(
    `mutation ($id: ID!) { updateOrder(by: { id: $id }, data: { status: CANCELLED }) { order { id } } }`,
    { id },
  );
}

/** @type {Functions["reportSales"]} */
export async function reportSales({ time }, tx) {
  const day = dayOf(Date.parse(time) - DAY_MS);
  const { orders, staff } = await tx.admin(
    `query ($day: Date!) {
      orders(where: { paidOn: { eq: $day } }) { aggregate { count total { sum } } }
      staff: users(where: { role: { eq: STAFF } }, first: 100) { nodes { email } }
    }`,
    { day },
  );
  const { count, total } = orders.aggregate;
  for (const { email } of staff.nodes) {
    mail(tx, email, `Sales of ${day}`, `Paid orders: ${count}. Revenue: ${total.sum ?? "0.00"}.`);
  }
}

/**
 * Adds to the stock of a product, or takes from it. Below zero, the schema's check fails the call with "Sold out."
 * @param {Tx} tx
 * @param {string} sku
 * @param {number} count
 */
async function addStock(tx, sku, count) {
  try {
    const { updateProduct } = await tx.admin(
      `mutation ($sku: String!, $count: Int!) {
        updateProduct(by: { sku: $sku }, increment: { stock: $count }) { product { price } }
      }`,
      { sku, count },
    );
    return updateProduct.product;
  } catch (/** @type {any} */ error) {
    if (error.code === "NOT_FOUND") return tx.fail("UNKNOWN_PRODUCT", `There is no product ${sku.slice(0, 40)}.`);
    throw error;
  }
}

/** @param {string | number} time */
function dayOf(time) {
  return new Date(time).toISOString().slice(0, 10);
}

/**
 * @param {Tx} tx
 * @param {string} to
 * @param {string} subject
 * @param {string} text
 */
function mail(tx, to, subject, text) {
  tx.send("mail", { path: "/messages", json: { to, subject, text } });
}

/** @param {Tx} tx */
function userId(tx) {
  return tx.user?.id ?? tx.fail("NO_USER", "Sign in as a user.");
}
