// What the tracker's functions share.

import type { Tx } from "./app.d";

/** The front end, whose pages take the tokens in mailed links. */
export const SITE = "https://tracker.example.com";

/** The request leaves after the commit, and only if there is one. vivarium.toml has the service's URL and key. */
export function mail(tx: Tx, to: string, subject: string, text: string) {
  tx.send("mail", { path: "/messages", json: { to, subject, text } });
}

export function userId(tx: Tx) {
  return tx.user?.id ?? tx.fail("NO_USER", "Sign in as a user.");
}
