import { SignJWT, calculateJwkThumbprint, importJWK, jwtVerify } from "jose";
import { refusal } from "../outcome.js";

const key = new TextEncoder().encode("the secret of a test, 32 bytes..");
const jwk = { kty: "oct", k: "dGhlIHNlY3JldCBvZiBhIHRlc3QsIDMyIGJ5dGVzLi4" };
const sign = (expiry) => new SignJWT({ name: "Köln" }).setProtectedHeader({ alg: "HS256" }).setExpirationTime(expiry).sign(key);

export default async () => ({
  signed: await sign(1_600_000_000),
  name: (await jwtVerify(await sign("1h"), await importJWK(jwk, "HS256"))).payload.name,
  expired: await refusal(async () => jwtVerify(await sign(1_600_000_000), key)),
  forged: await refusal(async () => jwtVerify(await sign("1h"), key.toReversed())),
  thumbprint: await calculateJwkThumbprint(jwk),
});
