//! One page of a bucket, kept up to date by a live query.

import { useEffect, useState } from 'preact/hooks';
import { messageOf } from '../../api/errors';
import { dataOf, execute } from '../../api/http';
import { subscribe } from '../../api/subscribe';
import { type Page, pageOperation } from './kv';

export interface LivePage {
  page?: Page;
  error?: string;
  /** Why the page is not live. */
  interruption?: string;
}

/** Keys that are typed together make one request. */
const TYPED_MS = 120;

export function usePage(bucket: string, prefix: string, after: string | undefined): LivePage {
  const [state, setState] = useState<LivePage>({});
  useEffect(() => {
    const controller = new AbortController();
    const { signal } = controller;
    let isLive = false;
    const fail = (error: unknown) => signal.aborted || setState({ error: messageOf(error) });
    const follow = async () => {
      const [fault] = await subscribe(
        pageOperation('subscription', bucket, prefix, after),
        {
          resumeAfter: () => undefined,
          onMessage: ({ data, errors }) => {
            isLive = true;
            setState({ page: data?.kvs, error: errors?.[0]?.message });
          },
          // A browser that has no connection to spare for a subscription can still read.
          onInterrupted: interruption => {
            isLive = false;
            setState(old => ({ ...old, interruption }));
            execute(pageOperation('query', bucket, prefix, after), { signal })
              .then(reply => isLive || setState({ page: dataOf(reply).kvs, interruption }))
              .catch(
                error => signal.aborted || isLive || setState(old => ({ ...old, interruption: messageOf(error) })),
              );
          },
        },
        signal,
      );
      if (fault) fail(fault.message);
    };
    const timer = setTimeout(() => follow().catch(fail), prefix ? TYPED_MS : 0);
    return () => {
      clearTimeout(timer);
      controller.abort();
    };
  }, [bucket, prefix, after]);
  return state;
}
