// What the pages for signing in share.

import type { Methods, ProviderOptions } from '@vivarium-db/client';
import { useCallback, useEffect, useState } from 'react';
import { graphql } from '../vivarium/graphql';
import { useReport } from './Alerts';
import { db } from './db';

declare global {
  /** A native app around this page may define it, to show Apple's or Google's dialog. It returns the ID token. */
  var signInDialog: ((provider: string, nonce: string) => Promise<string>) | undefined;
}

const NAME_CHARACTERS_MAX = 40;

const SetName = graphql(`
  mutation SetName($name: String!) {
    updateUser(by: { id: "$user.id" }, data: { name: $name }) { user { id } }
  }
`);

/** A provider tells the name only once the user exists. */
export async function welcome(result: { created: boolean; profile: { name: string | null } } | null) {
  const name = [...(result?.profile.name ?? '')].slice(0, NAME_CHARACTERS_MAX).join('');
  if (result?.created && name) await db.request(SetName, { name });
}

export function optionsOf(provider: string): ProviderOptions {
  const dialog = globalThis.signInDialog;
  return { idToken: dialog && (nonce => dialog(provider, nonce)) };
}

/** The providers of the database, and the user's identities and passkeys. */
export function useMethods() {
  const [methods, setMethods] = useState<Methods>();
  const report = useReport();
  const reload = useCallback(() => db.auth.methods().then(setMethods, report), [report]);
  useEffect(() => void reload(), [reload]);
  return [methods, reload] as const;
}
