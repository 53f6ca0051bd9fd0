import { connect } from '@vivarium-db/client';
import { cookies, headers } from 'next/headers';
import { connection } from 'next/server';

export const url = process.env.VIVARIUM_URL as string;

export const sessionToken = async () => (await cookies()).get('session')?.value;

/** A client for this request alone. One that requests shared would mix up their users. */
export async function requestDb() {
  // Next.js must not run a live query while it prerenders a page.
  await connection();
  // The last entry is the one that your own proxy has added.
  const address = (await headers()).get('x-forwarded-for')?.split(',').at(-1)?.trim() ?? '';
  const key = process.env.VIVARIUM_FORWARD_KEY;
  return connect({ url, token: await sessionToken(), forward: key ? { key, address } : undefined });
}
