//! Shows what a restore would change in a record, and restores it on confirmation. A version that has expired gets a new
//! expiry in the same mutation.

import { useMemo, useState } from 'preact/hooks';
import { NO_PREVIEW } from '../../api/preview';
import type { Collection } from '../../collection';
import { timeText } from '../../moment';
import { asOf, travelTo } from '../../state/past';
import { isAdmin } from '../../state/session';
import { labelsOf } from '../../ui/FieldDiff';
import { FormDialog } from '../../ui/FormDialog';
import { type Row, summary } from '../../ui/Grid';
import { toast } from '../../ui/Toast';
import { useLoaded } from '../../ui/useLoaded';
import { countedRecords, recordsOf } from '../../words';
import { type Previewed, usePreview } from '../preview/usePreview';
import { Writes } from '../preview/Writes';
import { again, declared } from './browse';
import { type Dependents, type Records, restorableOf } from './dependents';
import { isPending, PENDING } from './edits';
import {
  canProlong,
  checkedProlongationOf,
  defaultChoiceOf,
  type ExpiryChoice,
  expiryOf,
  passedTtlOf,
  possibleTtlsOf,
  prolongationOf,
} from './expiry';
import { ExpiredVersion, type RestoreTarget, restore, restoreMutationOf, StalePreview } from './history';
import { orHidden } from './missing';
import { type ComparedField, loadPresent, oldFieldsOf, previewedFieldsOf } from './restore-preview';
import { restoreRulesOf, type Ttl } from './rules';

interface Props {
  collection: Collection;
  target: RestoreTarget;
  onClose(): void;
}

const CHANGED = 'Nothing was restored: check the new comparison.';

export function RestoreDialog({ collection, target, onClose }: Props) {
  const { row, version } = target;
  const load = () => loadPresent(collection, target, declared.value);
  const { value: present, error, reload } = useLoaded(load, [declared.value]);
  const [takesAlong, setTakesAlong] = useState(false);
  const rules = useMemo(() => restoreRulesOf(declared.value, collection.name), [declared.value, collection.name]);
  const [refusedTtl, setRefusedTtl] = useState<Ttl>();
  const [edited, setEdited] = useState<ExpiryChoice>();
  const ttl = present && (passedTtlOf(rules, row, present.now) ?? refusedTtl);
  const possibleTtls = present && !rules ? possibleTtlsOf(collection, row, present.now) : [];
  const choice =
    ttl && canProlong(collection, ttl) ? (edited ?? defaultChoiceOf(ttl, present.current, present.now)) : undefined;
  const prolongation = ttl && choice && prolongationOf(ttl, choice);
  const along = takesAlong && present?.dependents ? restorableOf(present.dependents) : [];
  const mutation = restoreMutationOf(collection, target, prolongation, along);
  const [round, setRound] = useState(0);
  const previewed = usePreview(present && (!ttl || prolongation) ? mutation : undefined, { round });
  const compareAgain = () => {
    reload();
    setRound(round + 1);
  };
  const submit = async () => {
    if (isPending(row)) throw new Error(PENDING);
    if (!present) throw new Error('The comparison has not loaded. Nothing was restored.');
    if (ttl && !choice) throw new Error('Nothing was restored: the record would expire immediately.');
    // The dialog may have been open for minutes.
    const { current, now, dependents } = await load();
    const hasChanged =
      current?._meta.version !== present.current?._meta.version || idsOf(dependents) !== idsOf(present.dependents);
    if (hasChanged || (!ttl && passedTtlOf(rules, row, now))) {
      compareAgain();
      const what = hasChanged ? 'The record changed' : 'This version expired';
      throw new Error(`${what} in the meantime. ${CHANGED}`);
    }
    try {
      const left = present.dependents?.deleted.filter(one => !along.includes(one)) ?? [];
      if (ttl && choice) checkedProlongationOf(ttl, choice, now);
      const ifPreview = isAdmin.value ? (previewed.preview?.token ?? NO_PREVIEW) : undefined;
      const hasWritten = (await restore({ ...mutation, ifPreview })) || prolongation !== undefined;
      const restored = `Restored ${summary(row)}${along.length > 0 ? ` with ${listed(along)}` : ''}.`;
      toast(
        hasWritten
          ? `${restored}${left.length > 0 ? ` Still deleted: ${listed(left)}.` : ''}`
          : `${summary(row)} is already as it was then.`,
      );
    } catch (failure) {
      if (failure instanceof StalePreview) {
        compareAgain();
        throw new Error(`The restore would now write something else. ${CHANGED}`);
      }
      // The page cannot see the expiry of a hidden field, nor any without the declared schema.
      if (failure instanceof ExpiredVersion) setRefusedTtl(refusedTtl ?? rules?.ttl ?? possibleTtls[0]);
      throw failure;
    }
    if (asOf.value) travelTo(undefined);
    else void again();
  };
  return (
    <FormDialog
      title={`Restore ${summary(row)}?`}
      action="Restore"
      destructive
      isWaiting={(!present && !error) || previewed.isLoading}
      onSubmit={submit}
      onClose={onClose}
    >
      <p>
        {present?.current === null
          ? `The record was deleted${orHidden()}. This creates it again`
          : 'This writes a new version of the record'}
        , as it was at {timeText(version)}.
      </p>
      {present?.current === null && (
        <TakenAlong dependents={present.dependents} isChosen={takesAlong} onChange={setTakesAlong} />
      )}
      {ttl && <NewExpiry ttl={ttl} row={row} choice={choice} onChange={setEdited} />}
      {ttl && possibleTtls.length > 1 && (
        <label>
          Field that holds the expiry{' '}
          <select
            value={ttl.field}
            onChange={event => {
              setRefusedTtl(possibleTtls[event.currentTarget.selectedIndex]);
              setEdited(undefined);
            }}
          >
            {possibleTtls.map(({ field }) => (
              <option key={field}>{field}</option>
            ))}
          </select>
        </label>
      )}
      {!present && <p class={error ? 'bad' : 'muted'}>{error ?? 'Comparing'}</p>}
      {present && isAdmin.value && <Outcome previewed={previewed} old={row} />}
      {present && !isAdmin.value && (
        <>
          <Comparison fields={oldFieldsOf(collection, row, present.current)} heading="in that version" />
          <p class="muted">
            This is no preview, which only admins get. The restore also resets links, skips the fields that you cannot
            write, and fires triggers.
          </p>
        </>
      )}
    </FormDialog>
  );
}

/** The server's preview: the record itself as a table, and then all else that the restore writes. */
function Outcome({ previewed: { preview, error, isLoading }, old }: { previewed: Previewed; old: Row }) {
  if (!preview) return <p class={error ? 'warn' : 'muted'}>{error ?? (isLoading && 'Comparing')}</p>;
  return (
    <>
      <Comparison fields={previewedFieldsOf(preview, old)} heading="after the restore" />
      <Writes preview={preview} except={old.id} />
      <p class="muted">Hidden fields are restored too, and are not shown.</p>
    </>
  );
}

const idsOf = (dependents?: Dependents): string => String(dependents?.deleted.map(one => one.ids));

/** "2 comments, 1 like". */
const listed = (all: readonly Records[]): string =>
  all.map(({ ids, collection }) => countedRecords(ids.length, collection)).join(', ');

interface TakenAlongProps {
  dependents?: Dependents;
  isChosen: boolean;
  onChange(isChosen: boolean): void;
}

/** What the deletion did to other records, and the offer to restore those that it deleted. */
function TakenAlong({ dependents, isChosen, onChange }: TakenAlongProps) {
  if (!dependents)
    return <p class="warn">Records that were deleted with it stay deleted, and cleared references to it stay null.</p>;
  const { deleted, unlinked, lost, gaps } = dependents;
  const restorable = restorableOf(dependents);
  const left = deleted.filter(one => !(isChosen && restorable.includes(one)));
  return (
    <>
      {restorable.length > 0 && (
        <label class="check">
          <input type="checkbox" checked={isChosen} onChange={event => onChange(event.currentTarget.checked)} />
          Also restore what belonged to it: {listed(restorable)}
        </label>
      )}
      {left.map(one => (
        <p key={one.collection.name} class="warn">
          {listed([one])} {one.ids.length === 1 ? 'stays' : 'stay'} deleted
          {!one.collection.writes.restore && `: ${one.collection.name} has no @history`}.
        </p>
      ))}
      {lost.map(one => (
        <p key={one.name} class="warn">
          Any {recordsOf(one)} that were deleted with it stay lost: {one.name} keeps no history of that time.
        </p>
      ))}
      {unlinked.map((one, at) => (
        <p key={at} class="warn">
          {one.field} stays null in {listed([one])}.
        </p>
      ))}
      {gaps.length > 0 && <p class="warn">Other related records may stay deleted. {gaps.join(' ')}</p>}
    </>
  );
}

interface NewExpiryProps {
  ttl: Ttl;
  row: Row;
  /** Undefined if the caller cannot write the field. */
  choice?: ExpiryChoice;
  onChange(choice: ExpiryChoice): void;
}

function NewExpiry({ ttl, row, choice, onChange }: NewExpiryProps) {
  const knowsExpiry = ttl.afterMillis !== undefined;
  const expiry = knowsExpiry && expiryOf(ttl, row);
  return (
    <>
      <p class="warn" role="status">
        This version {expiry ? `expired at ${timeText(expiry)}` : 'has expired'}.{' '}
        {choice
          ? 'The restored record needs a new expiry.'
          : `It cannot be restored, because the API does not allow changing ${ttl.field}.`}
      </p>
      {choice && (
        <div class="new-expiry">
          <label>
            New {knowsExpiry ? 'expiry' : ttl.field}{' '}
            <input
              class="mono"
              size={27}
              title="A local time, or a time with an offset"
              disabled={choice.isNever}
              value={choice.isNever ? '' : choice.text}
              onInput={event => onChange({ ...choice, text: event.currentTarget.value })}
            />
          </label>
          {ttl.isNullable && (
            <label class="check">
              <input
                type="checkbox"
                checked={choice.isNever}
                onChange={event => onChange({ ...choice, isNever: event.currentTarget.checked })}
              />
              Never expires
            </label>
          )}
        </div>
      )}
    </>
  );
}

function Comparison({ fields, heading }: { fields: readonly ComparedField[]; heading: string }) {
  if (fields.length === 0) return <p>Its fields have the same values now.</p>;
  return (
    <div class="restore-diff scroll" role="region" aria-label="Comparison" tabIndex={0}>
      <table class="values mono diff">
        <thead>
          <tr class="muted">
            <th>field</th>
            <th>now</th>
            <th>{heading}</th>
          </tr>
        </thead>
        <tbody>
          {fields.map(field => {
            const [before, after] = labelsOf(field);
            return (
              <tr key={field.name}>
                <th scope="row" class="field">
                  {field.name}
                </th>
                <td>{before !== undefined && <del>{before}</del>}</td>
                <td>
                  {after !== undefined && <ins>{after}</ins>}
                  {field.remark && <span class="muted">{after ? ` (${field.remark})` : field.remark}</span>}
                </td>
              </tr>
            );
          })}
        </tbody>
      </table>
    </div>
  );
}
