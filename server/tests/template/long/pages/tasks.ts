import type { Client } from '@vivarium-db/client';
import { graphql } from './vivarium/graphql';

export const Tasks = graphql('subscription { tasks(first: 100) { nodes { id text } } }');

export async function signIn(db: Client) {
  const email = prompt('Email') ?? '';
  await db.auth.sendCode({ email });
  await db.auth.signIn({ email, code: prompt('Code') ?? '' });
}
