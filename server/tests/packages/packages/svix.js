import { Webhook } from "svix";
import { refusal } from "../outcome.js";

const webhook = new Webhook(`whsec_${btoa("the secret of a test, 32 bytes..")}`);
const BODY = '{"name":"Köln 🌿"}';

export default async () => {
  const now = new Date();
  const headers = { "svix-id": "msg_1", "svix-timestamp": String(Math.floor(now / 1000)), "svix-signature": webhook.sign("msg_1", now, BODY) };
  return [webhook.sign("msg_1", new Date("2021-01-01"), BODY), webhook.verify(BODY, headers), await refusal(() => webhook.verify("{}", headers))];
};
