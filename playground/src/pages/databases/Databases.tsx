//! The Databases page: a card for each database, and the dropped ones that can still be brought back.

import type { ComponentType } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { homeOf, MAIN, database as selected, urlOf } from '../../api/connection';
import { type Database, findDatabases, isActive, isWhole, loadCollections } from '../../api/databases';
import { messageOf } from '../../api/errors';
import { href, replace, route } from '../../router';
import { keepCounting } from '../../state/counts';
import { returned } from '../../state/server';
import { Amounts } from '../../ui/Amounts';
import { Card } from '../../ui/Card';
import { Time } from '../../ui/Time';
import { useLoaded } from '../../ui/useLoaded';
import { counted } from '../../words';
import { Copies, CopyDialog, OpenDialog } from './Copies';
import { CreateDialog, DropDialog, type Props, PurgeDialog, QuotasDialog, UndropDialog } from './DatabaseDialogs';
import { QUOTAS, quotaText } from './quotas';
import './databases.css';

/** Each card asks its database for its collections. */
const CARDS_MAX = 20;
/** Records are counted only while so few databases are shown. */
const COUNTED_MAX = 4;
const ADDRESSES = { GraphQL: '/graphql', REST: '/rest', OpenAPI: '/openapi.json' };

type Ask = (Dialog: ComponentType<Props>, database: Database) => void;

export default function Databases() {
  // Undefined until something is typed. From then on the field stays, whatever is found.
  const [filter, setFilter] = useState<string>();
  const { value: found, error, reload } = useLoaded(() => findDatabases(filter), [filter]);
  const { databases: all, activeCount = 0, inactiveCount = 0 } = found ?? {};
  const [asked, setAsked] = useState<{ Dialog: ComponentType<Props>; database: Database }>();
  const ask: Ask = (Dialog, database) => setAsked({ Dialog, database });
  const close = () => {
    setAsked(undefined);
    if (route.value.rest) replace('databases');
    reload();
  };
  const named = all ?? [];
  const active = named.filter(isActive);
  const unloaded = inactiveCount - (named.length - active.length);
  const dropped = named.filter(one => one.droppedMicros && (isWhole(one) || one.purgeMicros));
  return (
    <div class="sheet">
      <div class="page-head">
        <h1>Databases</h1>
        <p>Each has its own schema, records, keys and users. They share the cluster's log and disk.</p>
        {(filter !== undefined || (all && all.length > COUNTED_MAX)) && (
          <input
            type="search"
            aria-label="Find a database"
            placeholder="Find a database"
            value={filter ?? ''}
            onInput={event => setFilter(event.currentTarget.value)}
          />
        )}
        <button type="button" class="run" onClick={() => replace('databases', 'new')}>
          New database
        </button>
      </div>
      {error && (
        <p class="note bad-note" role="alert">
          {error}
        </p>
      )}
      {!all && !error && <p class="muted">Loading</p>}
      {all && (
        <div class="cards databases">
          <Copies databases={all.filter(one => !isWhole(one))} reload={reload} />
          {active.slice(0, CARDS_MAX).map(one => (
            <Active
              key={`${one.name} ${one.createdMicros}`}
              database={one}
              withSizes={active.length <= COUNTED_MAX}
              ask={ask}
            />
          ))}
          {activeCount > CARDS_MAX && (
            <p class="whole muted">Find the other {counted(activeCount - CARDS_MAX, 'database')} by name.</p>
          )}
          {filter && active.length === 0 && <p class="whole muted">No active database has this in its name.</p>}
          {all.filter(isActive).length <= 2 && !filter && <Another />}
          <Dropped databases={dropped} taken={all.filter(one => !one.droppedMicros).map(one => one.name)} ask={ask} />
          {unloaded > 0 && <p class="whole muted">Find the other {counted(unloaded, 'inactive database')} by name.</p>}
        </div>
      )}
      {route.value.rest === 'new' && <CreateDialog onClose={close} />}
      {asked && <asked.Dialog database={asked.database} onClose={close} />}
    </div>
  );
}

/** The collections of a database. Their counts are kept fresh. */
function useCollections(name: string, withSizes: boolean) {
  const [found, setFound] = useState<{ value?: Awaited<ReturnType<typeof loadCollections>>; error?: string }>();
  useEffect(() => {
    const load = () =>
      loadCollections(name, { withSizes }).then(
        value => ({ value }),
        error => ({ error: messageOf(error) }),
      );
    const stop = keepCounting<NonNullable<typeof found>>(load, next => {
      setFound(next);
      if (!withSizes) stop();
    });
    return stop;
  }, [withSizes, returned.value]);
  return found ?? {};
}

function Active({ database, withSizes, ask }: { database: Database; withSizes: boolean; ask: Ask }) {
  const { name, createdMicros, quotas, copy } = database;
  const { value: collections, error } = useCollections(name, withSizes);
  const aside = (
    <>
      {name === selected && (
        <span class="badge" data-tone="selected">
          selected
        </span>
      )}
      <span class="grow" />
      {name !== MAIN && (
        <button type="button" class="ghost" aria-label={`Drop ${name}`} onClick={() => ask(DropDialog, database)}>
          Drop
        </button>
      )}
      <button type="button" class="ghost" aria-label={`Copy ${name}`} onClick={() => ask(CopyDialog, database)}>
        Copy
      </button>
      <button type="button" class="ghost" aria-label={`Quotas of ${name}`} onClick={() => ask(QuotasDialog, database)}>
        Quotas
      </button>
      <a class="plain" href={homeOf(name) + href('overview')} aria-label={`Open ${name}`}>
        Open
      </a>
    </>
  );
  return (
    <Card title={name} aside={aside}>
      <div class="database-parts">
        <div>
          <h3>Collections</h3>
          {collections ? (
            <Amounts amounts={collections.map(one => ({ ...one, href: homeOf(name) + href('data', one.name) }))} />
          ) : (
            <p class={error ? 'pad bad' : 'pad muted'}>{error ?? 'Loading'}</p>
          )}
        </div>
        <div>
          <h3>Endpoints</h3>
          <dl class="facts">
            {Object.entries(ADDRESSES).map(([kind, route]) => [
              <dt key={kind}>{kind}</dt>,
              <dd key={route} class="mono">
                {urlOf(route, name)}
              </dd>,
            ])}
            <dt>Created</dt>
            <dd>{createdMicros ? <Time of={createdMicros} /> : 'with the cluster'}</dd>
            {copy?.version && (
              <>
                <dt>Copy of</dt>
                <dd>
                  {copy.source}, <Time of={copy.version} />
                </dd>
              </>
            )}
            {copy?.closed && (
              <>
                <dt>Closed</dt>
                <dd>
                  It serves only admins and its own keys.{' '}
                  <button type="button" class="ghost" onClick={() => ask(OpenDialog, database)}>
                    Open to users
                  </button>
                </dd>
              </>
            )}
            {copy && copy.unencryptedFields.length > 0 && (
              <>
                <dt>Copied in plaintext</dt>
                <dd class="bad">
                  {copy.unencryptedFields.join(', ')}, which {copy.source} encrypts
                </dd>
              </>
            )}
          </dl>
        </div>
        <div>
          <h3>Quotas</h3>
          <dl class="facts">
            {QUOTAS.map(quota => [
              <dt key={quota.label}>{quota.label}</dt>,
              <dd key={quota.name} class={quotas[quota.name] === null ? 'muted' : undefined}>
                {quotaText(quota.name, quotas[quota.name])}
              </dd>,
            ])}
          </dl>
        </div>
      </div>
    </Card>
  );
}

function Another() {
  return (
    <div class="card column database-hint">
      <div class="empty">
        <h2>One for each app or customer</h2>
        <p>An operation never spans two databases, and the key of one opens no other.</p>
        <a href={href('databases', 'new')}>Create another database</a>
      </div>
    </div>
  );
}

function Dropped({ databases, taken, ask }: { databases: Database[]; taken: string[]; ask: Ask }) {
  const sorted = databases.toSorted((a, b) => Number(b.droppedMicros) - Number(a.droppedMicros));
  // The server finds a dropped database by its name, and takes the one that was dropped last.
  const isNewest = (database: Database) =>
    sorted.find(one => one.name === database.name && one.purgeMicros) === database;
  return (
    <Card title="Dropped databases" whole>
      {sorted.length === 0 && (
        <p class="muted">None. A dropped database is kept here for 7 days, and can be brought back.</p>
      )}
      <ul class="entries database-dropped">
        {sorted.map(one => (
          <li key={`${one.name} ${one.droppedMicros}`}>
            <b>{one.name}</b>
            <span class="muted">
              {isWhole(one) ? 'dropped' : 'failed'} <Time of={one.droppedMicros ?? ''} />,{' '}
              {one.purgeMicros ? 'kept until ' : 'being deleted'}
              {one.purgeMicros && <Time of={one.purgeMicros} />}
              {one.purgeMicros && !isNewest(one) && '; undrop or purge the later one of this name first'}
              {isNewest(one) &&
                isWhole(one) &&
                taken.includes(one.name) &&
                '; it cannot come back while its name is taken'}
            </span>
            {isNewest(one) && isWhole(one) && !taken.includes(one.name) && (
              <button
                type="button"
                class="plain"
                aria-label={`Undrop ${one.name}`}
                onClick={() => ask(UndropDialog, one)}
              >
                Undrop
              </button>
            )}
            {isNewest(one) && (
              <button
                type="button"
                class="ghost"
                aria-label={`Purge ${one.name}`}
                onClick={() => ask(PurgeDialog, one)}
              >
                Purge
              </button>
            )}
          </li>
        ))}
      </ul>
    </Card>
  );
}
