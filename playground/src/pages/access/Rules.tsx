//! What each role may do with each collection, and under which conditions. Equal cells and equal rows are merged.

import { useMemo, useState } from 'preact/hooks';
import type { Grant } from '../../api/access';
import { href } from '../../router';
import { collections, hidden } from '../../state/server';
import type { Loaded } from '../../ui/useLoaded';
import { Listing } from './Listing';
import { type MatrixRow, matrixOf, merged, NO_EFFECT, operationsOf, type Permission } from './matrix';
import { RuleExamples } from './RuleExamples';

export function Rules({ grants: { value: grants, error } }: { grants: Loaded<Grant[]> }) {
  const [search, setSearch] = useState('');
  const rows = useMemo(
    () => grants && matrixOf(grants, [...collections.value.map(one => one.name), ...hidden.value.collections]),
    [grants, collections.value, hidden.value],
  );
  const operations = operationsOf(grants ?? []);
  const matches = (row: MatrixRow) =>
    [row.collection, row.field, row.role].some(name => name?.toLowerCase().includes(search.trim().toLowerCase()));
  const lines = rows && merged(rows.filter(matches), operations);
  const subjects = lines?.map(line => `${line.collection}.${line.field}`) ?? [];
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
        <a href={href('schema', '', { view: 'text' })}>Edit @access in the schema</a>
      </div>
      <div class="access-rules">
        <Listing
          label="Rules"
          columns={['collection', 'role', ...operations.map(name => name.toLowerCase())]}
          stacks
          error={error}
          empty={search ? 'No matches' : 'No collections yet.'}
        >
          {lines?.map(({ collection, field, roles, permissions }, at) => {
            const subject = subjects[at] as string;
            return (
              <tr key={`${subject} ${roles}`}>
                {subjects[at - 1] !== subject && (
                  <td class="mono access-subject" rowSpan={subjects.lastIndexOf(subject) - at + 1}>
                    <span class="type">{collection}</span>
                    {field && <span class="field">.{field}</span>}
                  </td>
                )}
                {roles.length === 0 ? (
                  <td class="muted" colSpan={operations.length + 1}>
                    No rule: admins only
                  </td>
                ) : (
                  <>
                    <td class="mono wrap access-roles">{roles.join(', ')}</td>
                    {permissions.map(one => (
                      <PermissionCell key={one.operations[0]} {...one} />
                    ))}
                  </>
                )}
              </tr>
            );
          })}
        </Listing>
        <RuleExamples />
      </div>
    </>
  );
}

function PermissionCell({ operations, conditions }: Permission) {
  if (conditions.length === 0)
    return (
      <td class="muted access-permission" aria-label="no rule">
        –
      </td>
    );
  return (
    <td
      class="wrap access-permission"
      colSpan={operations.length}
      data-operations={operations.join(', ').toLowerCase()}
    >
      {conditions === 'always' ? (
        <span class="access-always">✓ always</span>
      ) : (
        conditions.map((condition, index) => (
          <code key={condition} class="access-condition">
            <b>{condition.startsWith(NO_EFFECT) ? '⊘' : index === 0 ? '✓' : 'or'}</b> {condition}
          </code>
        ))
      )}
    </td>
  );
}
