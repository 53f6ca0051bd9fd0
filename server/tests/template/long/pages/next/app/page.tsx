'use client';

import { connect } from '@vivarium-db/client';
import { useLive, useSession } from '@vivarium-db/client/react';
import { signIn, Tasks } from '../tasks';

const db = connect({
  url: process.env.NEXT_PUBLIC_VIVARIUM_URL as string,
  session: typeof window === 'undefined' ? undefined : localStorage,
});

export default function Page() {
  const { user } = useSession(db);
  const { data } = useLive(db, Tasks, {}, { skip: !user });
  if (!user) {
    return (
      <button type="button" onClick={() => signIn(db)}>
        Sign in
      </button>
    );
  }
  return data?.tasks.nodes.map(({ id, text }) => <p key={id}>{text}</p>);
}
