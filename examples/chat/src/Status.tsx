// The state of the connection, and the writes that wait for it.

import { useSession } from '@vivarium-db/client/react';
import { useEffect } from 'react';
import { db } from './db';

export function Status() {
  const { status, pendingWrites } = useSession(db);

  // Waiting writes are lost with the page, so the browser asks first.
  useEffect(() => {
    const warn = (event: Event) => db.pendingWrites > 0 && event.preventDefault();
    addEventListener('beforeunload', warn);
    return () => removeEventListener('beforeunload', warn);
  }, []);

  return (
    <p className={`status ${status}`} role="status">
      {status}
      {status !== 'online' && pendingWrites > 0 && `, ${pendingWrites} waiting`}
    </p>
  );
}
