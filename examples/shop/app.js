// @ts-check
// The shop's function, trigger and job. Each call is part of one transaction: if it fails, nothing is written.

/** @import { Functions, Tx } from "./app.d" */

/**
 * The function: a client can neither choose the price nor order without taking from stock.
 * @type {Functions["placeOrder"]}
 */
export async function placeOrder({ email, sku, quantity, timeToPay }, tx) {
  const { customer, product } = await tx.admin(
    `query ($email: Email!, $sku: String!) {
      customer(by: { email: $email }) { address { street city zip country } }
      product(by: { sku: $sku }) { price stock }
    }`,
    { email, sku },
  );
  if (!customer) return tx.fail("UNKNOWN_CUSTOMER", "No customer has this email address.");
  if (!customer.address) return tx.fail("NO_ADDRESS", "Give the customer an address first.");
  if (!product) return tx.fail("UNKNOWN_PRODUCT", "No product has this sku.");
  if (quantity < 1) return tx.fail("QUANTITY", "Order at least one.");
  if (quantity > product.stock) return tx.fail("SOLD_OUT", `The stock is ${product.stock}.`);

  await addStock(tx, sku, -quantity);
  const { createOrder } = await tx.admin(
    `mutation ($data: OrderCreate!) { createOrder(data: $data) { order { id } } }`,
    {
      data: {
        customer: { connect: { email } },
        shipTo: customer.address,
        total: times(product.price, quantity),
        lines: { create: [{ position: 1, product: { connect: { sku } }, quantity, unitPrice: product.price }] },
      },
    },
  );
  const { id } = createOrder.order;
  tx.later("cancelUnpaid", { id }, timeToPay);
  return id;
}

/**
 * The trigger: whoever cancels an order returns its items to stock, and whoever reopens it takes them again.
 * @type {Functions["restock"]}
 */
export async function restock(changes, tx) {
  for (const { id, before, after } of changes) {
    const sign = Number(after?.status === "CANCELLED") - Number(before?.status === "CANCELLED");
    if (sign === 0) continue;
    const { orderLines } = await tx.admin(
      `query ($id: ID!) {
        orderLines(where: { order: { id: { eq: $id } } }, first: 100) {
          nodes { quantity product { sku } }
          pageInfo { hasNextPage }
        }
      }`,
      { id },
    );
    if (orderLines.pageInfo.hasNextPage) return tx.fail("TOO_MANY_LINES", "Split this order: it has over 100 lines.");
    for (const { product, quantity } of orderLines.nodes) await addStock(tx, product.sku, sign * quantity);
  }
}

/**
 * The job: cancels an order that is still not paid.
 * @param {{ id: string }} order
 * @param {Tx} tx
 */
export async function cancelUnpaid({ id }, tx) {
  const { order } = await tx.admin(`query ($id: ID!) { order(by: { id: $id }) { number status } }`, { id });
  if (order?.status !== "NEW") return;
  await tx.admin(
    `mutation ($id: ID!) { updateOrder(by: { id: $id }, data: { status: CANCELLED }) { order { id } } }`,
    { id },
  );
  console.log(`Cancelled order ${order.number}: it was not paid in time.`);
}

/**
 * @param {Tx} tx
 * @param {string} sku
 * @param {number} count
 */
async function addStock(tx, sku, count) {
  await tx.admin(
    `mutation ($sku: String!, $count: Int!) {
      updateProduct(by: { sku: $sku }, increment: { stock: $count }) { product { id } }
    }`,
    { sku, count },
  );
}

/**
 * Multiplies in whole cents, which is exact.
 * @param {string} price
 * @param {number} quantity
 */
function times(price, quantity) {
  const cents = BigInt(Math.round(Number(price) * 100)) * BigInt(quantity);
  return `${cents / 100n}.${String(cents % 100n).padStart(2, "0")}`;
}
