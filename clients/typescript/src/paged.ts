// The documents of live lists, and a source that stands for a list while its code is loaded.

import type { Source } from './live-query.js';
import { onDemand } from './on-demand.js';
import type { Session } from './session.js';

export const PAGED_FORM = 'A live list needs `$first`, `$after`, `$before` and `edges { cursor node { id } }`.';

export function isPaged(query: string): boolean {
  return ['first', 'after', 'before'].every(name => new RegExp(`\\$${name}\\b`).test(query));
}

/** `bodyOf` makes the request of a page from its variables. */
export function pagedSource(
  session: Session,
  bodyOf: (page: object) => string,
  pageSize: number,
  onChange: () => void,
) {
  let isStopped = false;
  const load = async () => {
    for (let failures = 0; !isStopped; failures++) {
      try {
        const { liveList } = await onDemand(import('./live-list.js'));
        if (!isStopped) liveList(source, session, bodyOf, pageSize, onChange);
        return;
      } catch (error) {
        source.snapshot = { error: error as Error };
        onChange();
        await session.pause(session.delayMs(failures));
      }
    }
  };
  const source: Source = {
    snapshot: {},
    restart() {},
    stop() {
      isStopped = true;
    },
  };
  load();
  return source;
}
