//! The versions of a record, newest first, each with what its commit changed.

import { useState } from 'preact/hooks';
import type { ChangeList, Collection } from '../../collection';
import { localTime } from '../../moment';
import { travelTo } from '../../state/past';
import { isUnrestricted } from '../../state/session';
import { differencesOf, FieldDiff } from '../../ui/FieldDiff';
import type { Row } from '../../ui/Grid';
import { useLoaded } from '../../ui/useLoaded';
import { ChangeKind } from '../live/ChangeLog';
import { loadVersions, type RestoreTarget, VERSIONS_PAGE } from './history';

interface Props {
  collection: Collection;
  row: Row;
  onRestore(target: RestoreTarget): void;
}

export function Versions(props: Props) {
  const { name, history } = props.collection;
  if (history) return <List {...props} history={history} />;
  return (
    <p class="muted">
      To list and restore versions, {name} needs <code>@history(retain: "P30D")</code> in the schema
      {isUnrestricted.value
        ? '. Time travel reads the last 15 minutes without it.'
        : ', and a rule that allows HISTORY.'}
    </p>
  );
}

/** One page of versions and, on request, the older pages. */
function List(props: Props & { history: ChangeList; before?: string }) {
  const { collection, row, history, before, onRestore } = props;
  const [showsOlder, setShowsOlder] = useState(false);
  const { value: versions, error } = useLoaded(() => loadVersions(collection, history, row.id, before), [row, before]);
  if (error)
    return (
      <p class="bad" role="alert">
        {error}
      </p>
    );
  if (!versions) return <p class="muted">Loading</p>;
  const page = versions.slice(0, VERSIONS_PAGE);
  const oldest = page.at(-1);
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
      {page.map(({ kind, commit, record, previous }, index) => (
        <article key={commit.version} class="version">
          <div title={`Version ${commit.version}`}>
            <ChangeKind kind={kind} /> <span class="mono muted">{localTime(commit.time)}</span>
          </div>
          {record && <FieldDiff differences={differencesOf(previous, record)} />}
          {record && actions(record, commit.version, index === 0 && !before)}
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
