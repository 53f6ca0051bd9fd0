// @ts-check
// The shop's functions. Each call is one transaction, and `tx.send` and `tx.later` are part of it: a call that fails
// takes no stock, sends nothing and leaves no job. Amounts stay strings, and the database does their arithmetic.

/** @import { Functions, GivenUp, Reply, Tx } from "./app.d" */

const TIME_TO_PAY = "PT30M";
const LINES_MAX = 100;
const QUANTITY_MAX = 100;
const EVENT_AGE_S_MAX = 300;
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

// The plant club: a subscription at Stripe

/**
 * An action is no transaction: it can wait for Stripe, and answer with what that says.
 * @type {Functions["joinClub"]}
 */
export async function joinClub(_, ctx) {
  const { id, email } = await ctx.call("newMember");
  const response = await ctx.fetch("stripe", {
    path: "/checkout/sessions",
    form: {
      mode: "subscription",
      line_items: [{ price: ctx.env.CLUB_PRICE, quantity: 1 }],
      customer_email: email,
      subscription_data: { metadata: { user: id } },
      success_url: `${ctx.env.SITE}/club`,
    },
  });
  if (response.ok) return (await response.json()).url;
  console.error("Stripe has refused a checkout:", response.status, await response.text());
  return ctx.fail("PROVIDER", "The checkout is closed. Try again later.");
}

/**
 * @param {unknown} _
 * @param {Tx} tx
 */
export async function newMember(_, tx) {
  const { me, memberships } = await tx.run(
    `query ($me: ID!) {
      me { id email }
      memberships(where: { user: { id: { eq: $me } }, status: { in: ["active", "trialing", "past_due"] } }) { totalCount }
    }`,
    { me: userId(tx) },
  );
  return memberships.totalCount === 0 ? me : tx.fail("ALREADY_MEMBER", "You are in the club.");
}

/** @type {Functions["stripeEvent"]} */
export async function stripeEvent({ headers, body }, tx) {
  const parts = (headers["stripe-signature"] ?? "").split(",").map((part) => part.split("="));
  const values = (/** @type {string} */ name) => parts.filter(([key]) => key === name).map(([, value]) => value);
  const [time] = values("t");
  const isRecent = Date.now() / 1000 - Number(time) <= EVENT_AGE_S_MAX;
  if (!isRecent || !tx.verify(`${time}.${body}`, values("v1"))) return;

  // Stripe repeats an event until it gets 200, so one that is of no use here returns too.
  const { type, created, data } = JSON.parse(body);
  if (!type.startsWith("customer.subscription.") || !data.object.metadata.user) return;
  const { id: stripeId, status, metadata } = data.object;
  const { membership: known } = await tx.admin(
    `query ($stripeId: String!) { membership(by: { stripeId: $stripeId }) { status reportedAt } }`,
    { stripeId },
  );
  // Events come in any order, and their times are whole seconds. No subscription returns to its start, or from its end.
  const reportedAt = new Date(created * 1000);
  if (known && (reportedAt < new Date(known.reportedAt) || status === "incomplete" || known.status === "canceled")) return;
  await tx.admin(
    `mutation ($stripeId: String!, $user: ID!, $status: String!, $reportedAt: DateTime!) {
      upsertMembership(
        by: { stripeId: $stripeId }
        create: { stripeId: $stripeId, user: { connect: { id: $user } }, status: $status, reportedAt: $reportedAt }
        update: { status: $status, reportedAt: $reportedAt }
      ) { created }
    }`,
    { stripeId, user: metadata.user, status, reportedAt },
  );
}

/** @type {Functions["leaveClub"]} */
export async function leaveClub({ id }, tx) {
  const { membership } = await tx.run(
    `query ($id: ID!) { membership(by: { id: $id }) { stripeId status isLeaving user { id } } }`,
    { id },
  );
  if (!membership || membership.user?.id !== tx.user?.id) return tx.fail("NOT_YOURS", "You have no such membership.");
  if (membership.isLeaving || membership.status === "canceled") return id;
  await setLeaving(tx, id, true);
  const path = `/subscriptions/${encodeURIComponent(membership.stripeId)}`;
  tx.send("stripe", { method: "DELETE", path, attempts: 8, onGiveUp: "leavingFailed", context: { id } });
  return id;
}

/**
 * Stripe has refused the request of `leaveClub`, or answered none of its attempts. The member would go on paying.
 * @param {GivenUp<{ id: string }>} request
 * @param {Tx} tx
 */
export async function leavingFailed({ error, context: { id } }, tx) {
  console.error(`The membership ${id} was not ended:`, error);
  const { status, user } = await setLeaving(tx, id, false);
  if (status !== "canceled") mail(tx, user.email, "You are still in the club", "We could not end it. Please try again.");
}

/**
 * @param {Tx} tx
 * @param {string} id
 * @param {boolean} isLeaving
 */
async function setLeaving(tx, id, isLeaving) {
  const { updateMembership } = await tx.admin(
    `mutation ($id: ID!, $isLeaving: Boolean!) {
      updateMembership(by: { id: $id }, data: { isLeaving: $isLeaving }) { membership { status user { email } } }
    }`,
    { id, isLeaving },
  );
  return updateMembership.membership;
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
