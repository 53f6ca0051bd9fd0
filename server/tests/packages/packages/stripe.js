import Stripe from "stripe";
import { refusal } from "../outcome.js";

const secret = "whsec_of_a_test";
const payload = '{"id":"evt_1","object":"event","data":{"object":{"name":"Köln 🌿"}}}';
/** A client needs a function in place of `fetch`, which a signature check never calls. */
const client = new Stripe("sk_of_a_test", { httpClient: Stripe.createFetchHttpClient(() => Promise.reject(new Error("no requests"))) });

export default async () => {
  const fresh = await Stripe.webhooks.generateTestHeaderStringAsync({ payload, secret });
  const old = await Stripe.webhooks.generateTestHeaderStringAsync({ payload, secret, timestamp: 1_600_000_000 });
  const firstLine = async (body, header) => (await refusal(() => Stripe.webhooks.constructEventAsync(body, header, secret))).split("\n")[0];
  return {
    signed: old,
    verified: await Stripe.webhooks.constructEventAsync(payload, fresh, secret),
    bytes: await client.webhooks.constructEventAsync(new TextEncoder().encode(payload), fresh, secret),
    forged: await firstLine("{}", fresh),
    old: await firstLine(payload, old),
  };
};
