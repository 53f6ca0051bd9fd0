//! The versions of a record, newest first, each with what its commit changed.

import { useEffect, useState } from 'preact/hooks';
import { type ChangeList, type Collection, fieldNamed } from '../../collection';
import { travelTo } from '../../state/past';
import { isUnrestricted } from '../../state/session';
import { differencesOf, FieldDiff } from '../../ui/FieldDiff';
import type { Row } from '../../ui/Grid';
import { Time } from '../../ui/Time';
import { useLoaded } from '../../ui/useLoaded';
import { ChangeKind } from '../live/ChangeLog';
import { found } from './browse';
import { loadCurrentVersion, loadVersions, type RestoreTarget, VERSIONS_PAGE } from './history';
import { orHidden } from './missing';

/** Polled, because a browser has few connections for subscriptions, and a caller may lack `SUBSCRIBE`. */
const POLL_INTERVAL_MS = 2_000;

interface Props {
  collection: Collection;
  row: Row;
  onRestore(target: RestoreTarget): void;
}

export function Versions(props: Props) {
  const { name, history } = props.collection;
  if (history) return <History {...props} history={history} />;
  return (
    <p class="muted">
      To list and restore versions, {name} needs <code>@history(retain: "P30D")</code> in the schema
      {isUnrestricted.value
        ? '. Time travel reads the last 15 minutes without it.'
        : ', and a rule that allows HISTORY.'}
    </p>
  );
}

/** Follows the record: it may be changed, be deleted or expire while its versions are shown. */
function History(props: Props & { history: ChangeList }) {
  const { collection, row } = props;
  const [current, setCurrent] = useState<string | null>(row._meta?.version);
  useEffect(() => {
    let isMounted = true;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const poll = async () => {
      // The shell reports a lost connection, and the next poll tries again.
      const version = document.hidden ? undefined : await loadCurrentVersion(collection, row.id).catch(() => undefined);
      if (!isMounted) return;
      if (version !== undefined) setCurrent(version);
      timer = setTimeout(poll, POLL_INTERVAL_MS);
    };
    void poll();
    return () => {
      isMounted = false;
      clearTimeout(timer);
    };
  }, [row, found.value.version]);
  return (
    <>
      {current === null && (
        <div class="version warn" role="status">
          This record no longer exists{orHidden()}.
        </div>
      )}
      <List {...props} current={current} />
    </>
  );
}

/** One page of versions and, on request, the older pages. */
function List(props: Props & { history: ChangeList; current: string | null; before?: string }) {
  const { collection, row, history, current, before, onRestore } = props;
  const [showsOlder, setShowsOlder] = useState(false);
  const { value: versions, error } = useLoaded(
    () => loadVersions(collection, history, row.id, before),
    [row, current, before],
  );
  if (error)
    return (
      <p class="bad" role="alert">
        {error}
      </p>
    );
  if (!versions) return <p class="muted">Loading</p>;
  const page = versions.slice(0, VERSIONS_PAGE);
  const oldest = page.at(-1);
  // The rules hide the versions with their record.
  if (!oldest && current === null) return null;
  if (!oldest) return <p class="muted">This record has not changed within the retained history.</p>;
  const actions = (record: Row, version: string, isCurrent: boolean) => (
    <div class="related">
      <button type="button" class="plain" onClick={() => travelTo(version)}>
        View as of then
      </button>
      {isCurrent && <span class="muted">current</span>}
      {!isCurrent && collection.writes.restore && (
        <button type="button" class="plain" onClick={() => onRestore({ row: record, version })}>
          Restore…
        </button>
      )}
    </div>
  );
  const hasMore = versions.length > page.length;
  return (
    <>
      {page.map(({ kind, commit, record, previous, changedLinks }, index) => (
        <article key={commit.version} class="version">
          <div>
            <ChangeKind kind={kind} />{' '}
            <span class="mono muted">
              <Time of={commit.version} precision="millisecond" />
            </span>
          </div>
          {record && <FieldDiff differences={differencesOf(previous, record, name => fieldNamed(collection, name))} />}
          {changedLinks.length > 0 && <span class="mono muted diff">links of {changedLinks.join(', ')}</span>}
          {record && actions(record, commit.version, index === 0 && !before && current !== null)}
        </article>
      ))}
      {hasMore && showsOlder && <List {...props} before={oldest.commit.version} />}
      {hasMore && !showsOlder && (
        <button type="button" class="plain" onClick={() => setShowsOlder(true)}>
          Show older
        </button>
      )}
      {!hasMore && oldest.previous && (
        <article class="version">
          <div class="muted">Before these changes</div>
          {actions(oldest.previous, String(BigInt(oldest.commit.version) - 1n), false)}
        </article>
      )}
    </>
  );
}
