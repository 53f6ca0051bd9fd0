import { Webhook } from "standardwebhooks";
import { refusal } from "../outcome.js";

const webhook = new Webhook(`whsec_${btoa("the secret of a test, 32 bytes..")}`);
const BODY = '{"name":"Köln 🌿"}';

const headers = (time) => ({
  "webhook-id": "msg_1",
  "webhook-timestamp": String(Math.floor(time / 1000)),
  "webhook-signature": webhook.sign("msg_1", time, BODY),
});

export default async () => ({
  signed: headers(new Date("2021-01-01")),
  verified: webhook.verify(BODY, headers(new Date())),
  forged: await refusal(() => webhook.verify("{}", headers(new Date()))),
  old: await refusal(() => webhook.verify(BODY, headers(new Date("2021-01-01")))),
});
