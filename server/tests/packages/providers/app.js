// A hook for each provider's scheme. docs/guide/webhooks.md quotes them.
import { Webhook } from "standardwebhooks";
import Stripe from "stripe";

const isRecent = (seconds) => Math.abs(Date.now() / 1000 - Number(seconds)) <= 300;

export function stripe({ headers, body }, tx) {
  const parts = (headers["stripe-signature"] ?? "").split(",").map((part) => part.split("="));
  const values = (name) => parts.filter(([key]) => key === name).map(([, value]) => value);
  const [time] = values("t");
  if (!isRecent(time) || !tx.verify(`${time}.${body}`, values("v1"))) return;
  return JSON.parse(body).id;
}

export async function stripePackage({ headers, body }, tx) {
  const event = await tx.verifyWith((secret) => Stripe.webhooks.constructEventAsync(body, headers["stripe-signature"], secret));
  return event.id;
}

export async function standardPackage({ headers, body }, tx) {
  const event = await tx.verifyWith((secret) => new Webhook(secret).verify(body, headers));
  return event.id;
}

export function standard({ headers, body }, tx) {
  const signatures = headers["webhook-signature"]?.split(" ").filter((each) => each.startsWith("v1,")).map((each) => each.slice(3));
  const time = headers["webhook-timestamp"];
  if (!isRecent(time) || !tx.verify(`${headers["webhook-id"]}.${time}.${body}`, signatures)) return;
  return JSON.parse(body).id;
}

export function github({ headers, body }, tx) {
  if (!tx.verify(body, headers["x-hub-signature-256"]?.replace("sha256=", ""))) return;
  return body.length;
}

export function slack({ headers, body }, tx) {
  const time = headers["x-slack-request-timestamp"];
  if (!isRecent(time) || !tx.verify(`v0:${time}:${body}`, headers["x-slack-signature"]?.replace("v0=", ""))) return;
  return { challenge: JSON.parse(body).challenge };
}

export function meta({ method, query, headers, body }, tx) {
  if (method === "GET") {
    if (tx.verifyToken(query["hub.verify_token"], { secret: "meta-handshake" })) tx.respond({ body: query["hub.challenge"] });
    return;
  }
  if (!tx.verify(body, headers["x-hub-signature-256"]?.replace("sha256=", ""))) return;
  return "received";
}

export function discord({ headers, body }, tx) {
  if (!tx.verify(headers["x-signature-timestamp"] + body, headers["x-signature-ed25519"], { algorithm: "Ed25519" })) return;
  return { type: 1 };
}

export function telegram({ headers }, tx) {
  if (!tx.verifyToken(headers["x-telegram-bot-api-secret-token"])) return;
  tx.respond({ status: 204 });
}

export function twilio({ url, headers, body }, tx) {
  const form = new URLSearchParams(body);
  form.sort();
  const text = tx.env.PUBLIC_URL + url + [...form].flat().join("");
  if (!tx.verify(text, headers["x-twilio-signature"], { algorithm: "SHA-1" })) return;
  tx.respond({ headers: { "content-type": "text/xml" }, body: "<Response/>" });
}

export const bearer = (_, tx) => tx.verifyAuthorization();

export const send = ({ form }, tx) => tx.send("stripe", { path: "/v1/checkout/sessions", form });

export const notify = ({ id }, tx) => tx.send("partner", { json: { type: "paid ä😀" }, headers: id ? { "Webhook-Id": id, "webhook-timestamp": "1" } : {} });
