// Who is signed in, the state of the connection, and the way out.

import { VivariumError } from '@vivarium-db/client';
import { useLive, useSession } from '@vivarium-db/client/react';
import { useEffect } from 'react';
import { graphql } from '../vivarium/graphql';
import { db, SIGNED_IN } from './db';

const Me = graphql('subscription { me { email } }');

const STATUSES = { connecting: 'Connecting', online: 'Online', offline: 'Offline' };

/** A sign-out deletes what this device has stored for the user, so the client rejects it while a write is unsent. */
async function signOut() {
  localStorage.removeItem(SIGNED_IN);
  try {
    await db.auth.signOut();
  } catch (error) {
    if (!(error instanceof VivariumError && error.code === 'PRECONDITION_FAILED')) throw error;
    if (confirm('Some of your changes are not saved. Sign out, and lose them?')) {
      await db.auth.signOut({ discard: true });
    }
    if (db.session.get().user) localStorage.setItem(SIGNED_IN, 'yes');
  }
}

export function Header() {
  const { status } = useSession(db);
  const { data } = useLive(db, Me);
  useEffect(() => localStorage.setItem(SIGNED_IN, 'yes'), []);

  return (
    <header>
      <div>
        <h1>Tasks</h1>
        <p className="account">
          <span className={`status ${status}`}>{STATUSES[status]}</span> {data?.me?.email}
        </p>
      </div>
      {/* During an outage this fails, but the user is signed out, and the client revokes the session later. */}
      <button type="button" onClick={() => signOut().catch(console.error)}>
        Sign out
      </button>
    </header>
  );
}
