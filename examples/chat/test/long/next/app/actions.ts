'use server';

import { VivariumError } from '@vivarium-db/client';
import { cookies } from 'next/headers';
import { requestDb } from './db';

/** Returns the reason of a refusal. */
export async function signIn(_previous: string, form: FormData): Promise<string> {
  const db = await requestDb();
  try {
    const { token } = await db.auth.signIn({
      email: String(form.get('email')),
      password: String(form.get('password')),
    });
    (await cookies()).set('session', token, { httpOnly: true, secure: true, sameSite: 'lax', maxAge: 90 * 86_400 });
    return '';
  } catch (error) {
    if (error instanceof VivariumError) return error.message;
    throw error;
  }
}
