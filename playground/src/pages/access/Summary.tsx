//! Beside every section of the Access page: how far each role reaches, who holds it, and what changed last.

import { type Grant, type Key, loadAudit } from '../../api/access';
import { rolesOf } from '../../roles';
import { href } from '../../router';
import { collections, hidden } from '../../state/server';
import { Time } from '../../ui/Time';
import { useLoaded } from '../../ui/useLoaded';
import { counted } from '../../words';
import { millisOfMicros } from './Listing';
import { viewData } from './view-data';

const CHANGES_MAX = 6;
const HOLDERS: Record<string, string> = { public: 'every caller', user: 'every signed-in user' };

interface Props {
  grants?: readonly Grant[];
  keys?: readonly Key[];
  showsAudit: boolean;
}

export function Summary({ grants, keys, showsAudit }: Props) {
  return (
    <aside class="access-summary" aria-label="Summary" tabIndex={0}>
      {grants && <Roles grants={grants} keys={keys ?? []} />}
      {showsAudit && <Changes revision={[grants, keys]} />}
    </aside>
  );
}

function Roles({ grants, keys }: { grants: readonly Grant[]; keys: readonly Key[] }) {
  const names = new Set([...collections.value.map(one => one.name), ...hidden.value.collections]);
  const reach = (role: string, operations: string[]) => {
    const own = grants.filter(
      one => [role, 'public'].includes(one.role) && !one.field && !one.obstacle && operations.includes(one.operation),
    );
    return new Set(own.map(one => one.collection).filter(name => names.has(name))).size;
  };
  const holdersOf = (role: string) => {
    const held = keys.filter(key => !key.rotated && key.roles.includes(role)).length;
    return HOLDERS[role] ?? (held > 0 ? counted(held, 'key') : '');
  };
  return (
    <section class="card">
      <header>
        <h2>Roles</h2>
        <a href={href('compare')}>Compare two side by side</a>
      </header>
      <ul>
        {rolesOf(grants)
          .filter(role => role !== 'admin')
          .map(role => (
            <li key={role} class="access-role">
              <span class="ellipsis">
                <b class="mono">{role}</b> <span class="muted">{holdersOf(role)}</span>
              </span>
              <button
                type="button"
                class="ghost"
                aria-label={`Open Data as ${role}`}
                onClick={() => viewData({ kind: 'role', name: role })}
              >
                Open Data
              </button>
              <Reach verb="reads in" part={reach(role, ['READ'])} whole={names.size} />
              <Reach verb="writes in" part={reach(role, ['CREATE', 'UPDATE', 'DELETE'])} whole={names.size} />
            </li>
          ))}
        <li>
          <b class="mono">admin</b>{' '}
          <span class="muted">{[holdersOf('admin'), 'no rule applies'].filter(Boolean).join(' · ')}</span>
        </li>
      </ul>
    </section>
  );
}

function Reach({ verb, part, whole }: { verb: string; part: number; whole: number }) {
  return (
    <span class="access-reach muted">
      {verb} {part} of {counted(whole, 'collection')}
      <span aria-hidden="true">
        <span style={{ width: `${(100 * part) / Math.max(1, whole)}%` }} />
      </span>
    </span>
  );
}

function Changes({ revision }: { revision: readonly unknown[] }) {
  const { value, error } = useLoaded(() => loadAudit('database'), revision);
  return (
    <section class="card">
      <header>
        <h2>Recent changes</h2>
        <a href={href('access', 'audit')}>All entries</a>
      </header>
      <ul>
        {value?.rows.slice(0, CHANGES_MAX).map(row => (
          <li key={row.sequence} class="access-change">
            <span class="mono ellipsis">{row.action}</span>
            <span class="muted">
              <Time short of={millisOfMicros(row.atMicros)} />
            </span>
            <span class="muted ellipsis" title={`${row.actor}: ${row.detail}`}>
              {row.actor}: {row.detail}
            </span>
          </li>
        ))}
        {!value?.rows.length && <li class="muted">{error ?? (value ? 'None yet.' : 'Loading')}</li>}
      </ul>
    </section>
  );
}
