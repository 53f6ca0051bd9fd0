//! What each role may do with each collection, and under which conditions.

import { useMemo, useState } from 'preact/hooks';
import { loadGrants } from '../../api/access';
import { href } from '../../router';
import { collections, health, hidden } from '../../state/server';
import { useLoaded } from '../../ui/useLoaded';
import { Listing } from './Listing';
import { conditionsOf, type MatrixRow, matrixOf, operationsOf } from './matrix';

export function Rules() {
  const { value: grants, error } = useLoaded(loadGrants, [health.value?.schema.version]);
  const [search, setSearch] = useState('');
  const rows = useMemo(
    () => grants && matrixOf(grants, [...collections.value.map(one => one.name), ...hidden.value.collections]),
    [grants, collections.value, hidden.value],
  );
  const operations = operationsOf(grants ?? []);
  const matches = (row: MatrixRow) =>
    [row.collection, row.field, row.role].some(name => name?.toLowerCase().includes(search.trim().toLowerCase()));
  return (
    <>
      <div class="bar wraps">
        <input
          type="search"
          aria-label="Filter the rules"
          placeholder="Collection, field or role"
          onInput={event => setSearch(event.currentTarget.value)}
        />
        <span class="grow" />
        <a href={href('schema')}>Edit @access in the schema</a>
      </div>
      <Listing
        label="Rules"
        columns={['collection', 'role', ...operations.map(name => name.toLowerCase())]}
        error={error}
        empty={search ? 'No matches' : 'No collections yet.'}
      >
        {rows?.filter(matches).map(row => (
          <tr key={`${row.collection} ${row.field} ${row.role}`}>
            <td class="mono">
              <span class="type">{row.collection}</span>
              {row.field && <span class="field">.{row.field}</span>}
            </td>
            {row.role === null ? (
              <td class="muted" colSpan={operations.length + 1}>
                No rule: admins only
              </td>
            ) : (
              <>
                <td class="mono">{row.role}</td>
                {operations.map(operation => (
                  <Permission key={operation} conditions={conditionsOf(row, operation)} />
                ))}
              </>
            )}
          </tr>
        ))}
      </Listing>
      <p class="note foot muted">
        Rules add up: every caller has the role public, and every signed-in user the role user. The rules of a field
        apply on top of its collection's. Admins bypass all rules.
      </p>
    </>
  );
}

function Permission({ conditions }: { conditions: string[] | 'always' }) {
  if (conditions === 'always') return <td class="ok">✓ always</td>;
  if (conditions.length === 0)
    return (
      <td class="muted" aria-label="no rule">
        –
      </td>
    );
  return (
    <td class="wrap">
      {conditions.map((condition, index) => (
        <code key={condition} class="condition">
          <b class="ok">{index === 0 ? '✓' : 'or'}</b> {condition}
        </code>
      ))}
    </td>
  );
}
