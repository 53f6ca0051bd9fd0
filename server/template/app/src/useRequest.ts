import { NetworkError } from '@vivarium-db/client';
import { useState } from 'react';

const UNREACHABLE = 'The server cannot be reached. Check your connection, and try again.';

/** Runs the requests of a form, one at a time, and keeps the message of the last failure. */
export function useRequest() {
  const [isBusy, setIsBusy] = useState(false);
  const [failure, setFailure] = useState<string>();

  function run(request: () => Promise<unknown>) {
    if (isBusy) return;
    setIsBusy(true);
    setFailure(undefined);
    request()
      .catch(error => setFailure(error instanceof NetworkError ? UNREACHABLE : error.message))
      .finally(() => setIsBusy(false));
  }

  return { run, isBusy, failure };
}
