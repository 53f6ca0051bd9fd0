// Who is online. Each open page renews its user's record of `Presence`, and the schema's @ttl removes the others.

import { useLive, useSession } from '@vivarium-db/client/react';
import { useEffect } from 'react';
import { graphql } from '../vivarium/graphql';
import { Avatar } from './Avatar';
import { db } from './db';

/** A third of the @ttl. Each beat is a commit. */
const BEAT_MS = 10_000;

const Present = graphql(`
  subscription Present {
    presences(first: 50) { nodes { id user { name picture { url } } } }
  }
`);

const Beat = graphql(`
  mutation Beat {
    upsertPresence(by: { user: "$user.id" }, create: { user: { connect: { id: "$user.id" } } }, update: {}) { created }
  }
`);

export function Online() {
  const { data, error } = useLive(db, Present);
  const { status } = useSession(db);

  useEffect(() => {
    if (status !== 'online') return;
    // Unordered, it holds up no message. If it fails, the next one replaces it.
    const beat = () => db.request(Beat, {}, { ordered: false }).catch(() => {});
    const timer = setInterval(beat, BEAT_MS);
    beat();
    return () => clearInterval(timer);
  }, [status]);

  return (
    <section>
      <h2>Online</h2>
      <ul aria-label="Online">
        {data?.presences.nodes.map(({ id, user }) => (
          <li key={id} className="person">
            <Avatar person={user} />
            {user.name}
          </li>
        ))}
      </ul>
      {error && <p role="alert">{error.message}</p>}
    </section>
  );
}
