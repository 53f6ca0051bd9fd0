// The state of the connection, and the writes that wait for it.

import { useSession } from '@vivarium-db/client/react';
import { db } from './db';

export function Status() {
  const { status, pendingWrites } = useSession(db);

  return (
    <p className={`status ${status}`} role="status">
      {status}
      {status !== 'online' && pendingWrites > 0 && `, ${pendingWrites} waiting`}
    </p>
  );
}
