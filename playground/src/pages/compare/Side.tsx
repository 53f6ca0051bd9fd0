//! One pane of the Compare page: the rows that a view reads, each with the rules that admit it.

import { useEffect } from 'preact/hooks';
import { type Admission, type Admissions, type Grant, loadUser, type Rule } from '../../api/access';
import { loadSession } from '../../api/auth';
import type { ViewAs } from '../../api/connection';
import { type Collection, fieldNamed, isNumeric } from '../../collection';
import { type Hidden, hiddenOf } from '../../hidden';
import { type Column, Grid, type Row, Value } from '../../ui/Grid';
import { ShortId } from '../../ui/ShortId';
import { useLoaded } from '../../ui/useLoaded';
import { count, counted } from '../../words';
import { viewData } from '../access/view-data';
import { usePolled } from '../functions/usePolled';
import { type Api, loadApi } from './api';
import { useAdmissions, useLive } from './useSide';

/** As long as the animation. */
const FLASH_MS = 1_500;

interface Props {
  view: ViewAs;
  other: ViewAs;
  /** The admin's API, and the collection in it. */
  whole: Api;
  collection: Collection;
  grants: readonly Grant[];
  onExplain(id: string): void;
}

/** Belongs to one view and one collection: another needs a new key. */
export function Side({ view, other, whole, collection, grants, onExplain }: Props) {
  const {
    value: seen,
    error,
    reload,
  } = useLoaded(async () => {
    const [{ roles }, api] = await Promise.all([loadSession(view), loadApi(view)]);
    return { roles, api, hidden: hiddenOf(whole.schema, api.schema, grants, roles) };
  }, [whole]);
  const { status, result, trouble } = useLive(view, seen?.api, collection.name);
  const admitted = useAdmissions(view, other, collection.name, result?.rows);
  const { value: user } = usePolled(async () => (view.kind === 'user' ? loadUser(view.name) : undefined));
  // A user's roles are in their record, so a write can change the API that they get.
  const { value: session } = usePolled(async () => (view.kind === 'user' ? loadSession(view) : undefined));
  useEffect(() => {
    if (session && seen?.roles.join() !== session.roles.join() && (seen || error)) reload();
  }, [session]);
  if (user?.blocked)
    return (
      <p class="note warn-note" role="status">
        {view.name} is blocked, and can neither read nor write. Unblock the user on the Access page to see what the
        rules allow.
      </p>
    );
  if (admitted.own?.lockout)
    return (
      <p class="note warn-note" role="status">
        {view.name} has no access. {admitted.own.lockout}
      </p>
    );
  if (!seen)
    return (
      <p class={error ? 'note bad-note' : 'empty'} role={error ? 'alert' : undefined}>
        {error ?? 'Loading'}
      </p>
    );
  const own = seen.api.collections.find(one => one.name === collection.name);
  const rows = (own && result?.rows) || [];
  const admissions = new Map(admitted.own?.records.map(one => [one.id, one]));
  // Admissions arrive after their rows, so the latest can be about other rows.
  const shown = rows.flatMap(row => admissions.get(row.id) ?? []);
  const isCounted = (!own || result !== undefined) && shown.length === rows.length;
  const ids = new Set(rows.map(row => row.id));
  const exclusive = new Set(
    admitted.other?.admin
      ? []
      : admitted.other?.records
          .filter(one => ids.has(one.id) && one.exists && one.read.length === 0)
          .map(one => one.id),
  );
  const problem = (own && trouble) || (admitted.error && `The rules cannot be shown: ${admitted.error}`);
  return (
    <>
      {problem && (
        <p class="note bad-note" role="alert">
          {problem}
        </p>
      )}
      {admitted.own && (
        <Rules admissions={admitted.own} shown={isCounted ? shown : undefined} view={view} roles={seen.roles} />
      )}
      {own && rows.length > 0 ? (
        <Grid
          label={`${collection.name} as ${view.name}`}
          rows={rows}
          rowKey={row => `${row.id} ${row._meta.version}`}
          columns={[
            {
              name: '(rule)',
              head: 'admitted by',
              cell: row => <Admitted admissions={admitted.own} admission={admissions.get(row.id)} />,
            },
            { name: '(may)', head: 'may', class: 'muted', cell: row => mayText(admitted.own, admissions.get(row.id)) },
            ...fieldColumns(collection, own, seen.hidden),
            {
              name: '(why)',
              head: 'explain',
              cell: row => (
                <button type="button" class="link" onClick={() => onExplain(row.id)}>
                  Why?
                </button>
              ),
            },
          ]}
          rowMark={row =>
            exclusive.has(row.id) ? { kind: 'exclusive', title: `Hidden from ${other.name}` } : undefined
          }
          rowClass={row => (Date.now() - (result?.changedAt.get(row.id) ?? 0) < FLASH_MS ? 'flash' : '')}
        />
      ) : (
        <div class="grow column">
          <p class="empty">
            {!own
              ? `No rule lets ${view.name} list ${collection.name}.`
              : result
                ? `${view.name} sees no record of ${collection.name}.`
                : status === 'connecting' && 'Loading'}
          </p>
        </div>
      )}
      <div class="status">
        {own && (
          <span role="status" aria-label={`Subscription of ${view.name}`}>
            <span class={`dot ${status === 'live' ? 'on' : status === 'connecting' ? '' : 'off'}`} /> {status}
          </span>
        )}
        {own && result && (
          <span>{result.hasMore ? `newest ${count(rows.length)}` : counted(rows.length, 'record')}</span>
        )}
        {exclusive.size > 0 && (
          <span class="mark-sample ellipsis" data-kind="exclusive">
            {count(exclusive.size)} hidden from {other.name}
          </span>
        )}
        <span class="grow" />
        <button type="button" class="link" onClick={() => viewData(view, collection.name)}>
          Open in Data
        </button>
      </div>
    </>
  );
}

/** The admin's columns, so that both panes have the same. The id comes last: it tells the least. */
function fieldColumns(whole: Collection, own: Collection, hidden: Hidden): Column[] {
  const fields = whole.fields.filter(field => field.kind !== 'many');
  return [...fields.filter(one => one.name !== 'id'), ...fields.filter(one => one.name === 'id')].map(field => {
    const masked = fieldNamed(own, field.name) ? hidden.nulls.get(`${own.name}.${field.name}`) : 'hidden';
    return {
      name: field.name,
      number: isNumeric(field),
      cell: (row: Row) =>
        masked && (row[field.name] ?? null) === null ? (
          <span class="muted">⊘ {masked}</span>
        ) : field.name === 'id' ? (
          <ShortId id={row.id} />
        ) : (
          <Value value={row[field.name]} field={field} />
        ),
    };
  });
}

const ruleText = ({ roles, where }: Rule) => `${roles.join(', ')}: ${where ?? 'all records'}`;

function RuleChip({ rule }: { rule: Rule }) {
  return (
    <span class="compare-rule" data-hue={(rule.number - 1) % 4} title={ruleText(rule)}>
      rule {rule.number}
    </span>
  );
}

function Admitted({ admissions, admission }: { admissions?: Admissions; admission?: Admission }) {
  if (admissions?.admin) return <span class="muted">admin</span>;
  const rules = admissions?.rules.filter(rule => admission?.read.includes(rule.number));
  return rules?.map(rule => <RuleChip key={rule.number} rule={rule} />);
}

function mayText(admissions?: Admissions, admission?: Admission): string {
  if (admissions?.admin) return 'update, delete';
  if (!admission?.read.length) return '';
  return (
    [admission.update.length && 'update', admission.delete.length && 'delete'].filter(Boolean).join(', ') || 'only read'
  );
}

interface RulesProps {
  admissions: Admissions;
  /** The admissions of the rows shown. Undefined until all are known. */
  shown?: readonly Admission[];
  view: ViewAs;
  roles: readonly string[];
}

/** The rules that concern existing records, each with the number of the rows shown that it admits. */
function Rules({ admissions, shown, view, roles }: RulesProps) {
  const rules = admissions.rules.filter(rule =>
    rule.operations.some(one => ['READ', 'UPDATE', 'DELETE'].includes(one)),
  );
  const outcomeOf = ({ number, applies, roles: needed }: Rule) => {
    if (!applies)
      return needed.some(role => role === 'public' || roles.includes(role)) ? 'missing a value' : 'missing the role';
    const rows = shown?.filter(one => [one.read, one.update, one.delete].some(by => by.includes(number)));
    return rows ? counted(rows.length, 'row') : 'counting';
  };
  return (
    <section class="compare-rules" aria-label={`Rules for ${view.name}`} tabIndex={0}>
      {admissions.admin ? (
        <p class="muted">An admin bypasses all rules.</p>
      ) : rules.length === 0 ? (
        <p class="muted">This collection has no rule for reading: only admins can.</p>
      ) : (
        <ul>
          {rules.map(rule => (
            <li key={rule.number} class={rule.applies ? '' : 'muted'}>
              <RuleChip rule={rule} />
              <span>
                <b class="mono">{rule.roles.join(', ')}</b> may {rule.operations.join(', ').toLowerCase()}{' '}
                {rule.where ? <code>where {rule.where}</code> : 'all records'}
              </span>
              <span>
                {rule.applies ? '✓' : '⊘'} {outcomeOf(rule)}
              </span>
            </li>
          ))}
        </ul>
      )}
    </section>
  );
}
