//! Setting a user's password. It is hashed here, as `vivarium user set-password` does, so it never reaches the server.

import { argon2idAsync } from '@noble/hashes/argon2.js';
import { count } from '../words';
import { admin } from './admin';

/** As the server demands of a new password. */
const CHARACTERS = { min: 8, max: 1_024 };
/** The server's own parameters: a sign-in then takes as long as that of an unknown user. */
const COST = { m: 19 * 1024, t: 2, p: 1 };
const SALT_BYTES = 16;
const HASH_BYTES = 32;

const unpadded = (bytes: Uint8Array): string => btoa(String.fromCharCode(...bytes)).replace(/=+$/, '');

/** An argon2id hash in the PHC format. Fails with a sentence. */
export async function hashPassword(password: string): Promise<string> {
  const { length } = [...password];
  if (length < CHARACTERS.min || length > CHARACTERS.max)
    throw new Error(`A password must have ${CHARACTERS.min} to ${count(CHARACTERS.max)} characters.`);
  const salt = crypto.getRandomValues(new Uint8Array(SALT_BYTES));
  const hash = await argon2idAsync(password, salt, { ...COST, dkLen: HASH_BYTES });
  return `$argon2id$v=19$m=${COST.m},t=${COST.t},p=${COST.p}$${unpadded(salt)}$${unpadded(hash)}`;
}

/** Ends the user's sessions too. `user` is an id or a login. */
export const setPasswordHash = (user: string, hash: string) =>
  admin('mutation ($user: String!, $hash: String!) { setPasswordHash(user: $user, hash: $hash) }', { user, hash });
