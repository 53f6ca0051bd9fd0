//! The tables of the database, each with its columns.

import { useState } from 'preact/hooks';
import type { SqlCatalog, SqlTable } from '../../api/sql';
import { type Count, countText, useCounts } from '../../state/counts';
import type { Loaded } from '../../ui/useLoaded';
import { matches } from '../query/shelf';
import { bySchema, tableLabel, tableName } from './names';

interface Props {
  catalog: Loaded<SqlCatalog>;
  onInsert(sql: string): void;
  onRead(sql: string): void;
}

const TABLES_SHOWN_MAX = 300;
const FIRST_TABLE = `CREATE TABLE notes (
  id SERIAL PRIMARY KEY,
  title TEXT NOT NULL,
  done BOOLEAN NOT NULL DEFAULT false
);`;

export const sampleOf = (table: SqlTable): string => `SELECT * FROM ${tableName(table)} LIMIT 100;`;

export function Tables({ catalog: { value, error }, onInsert, onRead }: Props) {
  const [search, setSearch] = useState('');
  const counts = useCounts();
  if (!value) return <p class={error ? 'pad bad' : 'pad muted'}>{error ?? 'Loading'}</p>;
  const found = bySchema(value.tables).filter(one =>
    matches(search, [tableLabel(one), ...one.columns.map(column => column.name)]),
  );
  return (
    <>
      <div class="bar small">
        <input
          class="grow"
          type="search"
          aria-label="Search tables and columns"
          placeholder="Search tables and columns"
          value={search}
          onInput={event => setSearch(event.currentTarget.value)}
        />
      </div>
      <div class="grow scroll" role="region" aria-label="List of tables" tabIndex={0}>
        <ul class="sql-tables">
          {found.slice(0, TABLES_SHOWN_MAX).map(table => (
            <Table key={tableName(table)} table={table} rows={counts.get(table.collection)} onRead={onRead} />
          ))}
        </ul>
        {found.length > TABLES_SHOWN_MAX && (
          <p class="pad muted">{found.length - TABLES_SHOWN_MAX} more: search by name.</p>
        )}
        {found.length === 0 && value.tables.length > 0 && <p class="pad muted">No table matches.</p>}
        {value.tables.length === 0 && (
          <div class="empty">
            <h2>No tables yet</h2>
            <p>Every collection is a table, and CREATE TABLE declares a collection.</p>
            <button type="button" class="plain" onClick={() => onInsert(FIRST_TABLE)}>
              Insert an example
            </button>
          </div>
        )}
      </div>
      <p class="status sql-port">
        {value.address ? (
          `psql and drivers: ${value.address}`
        ) : (
          <span>
            For psql and drivers, start the server with <code>--sql-listen</code>.
          </span>
        )}
      </p>
    </>
  );
}

function Table({ table, rows, onRead }: { table: SqlTable; rows?: Count; onRead(sql: string): void }) {
  const [isOpen, setOpen] = useState(false);
  return (
    <li>
      <div class="sql-table">
        <button
          type="button"
          class="sql-open"
          aria-expanded={isOpen}
          aria-label={`Columns of ${tableLabel(table)}`}
          onClick={() => setOpen(!isOpen)}
        />
        <button
          type="button"
          class="grow ellipsis mono"
          title={sampleOf(table)}
          onClick={() => onRead(sampleOf(table))}
        >
          {tableLabel(table)}
        </button>
        {table.linkField ? <span class="badge">links</span> : <span class="muted number">{countText(rows)}</span>}
      </div>
      {isOpen && (
        <dl class="mono">
          {table.columns.map(column => (
            <div key={column.name}>
              <dt class="field ellipsis">{column.name}</dt>
              <dd class="muted ellipsis" title={column.type}>
                {column.type.replace(/^(timestamp.*) with time zone/, '$1tz')}
              </dd>
            </div>
          ))}
        </dl>
      )}
    </li>
  );
}
