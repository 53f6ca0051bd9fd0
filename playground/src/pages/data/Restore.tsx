//! Shows what a restore would change in a record, and restores it on confirmation.

import type { Collection } from '../../collection';
import { localTime } from '../../moment';
import { asOf, travelTo } from '../../state/past';
import { differencesOf, textOfValue } from '../../ui/FieldDiff';
import { FormDialog } from '../../ui/FormDialog';
import { type Row, summary } from '../../ui/Grid';
import { toast } from '../../ui/Toast';
import { useLoaded } from '../../ui/useLoaded';
import { again } from './browse';
import { isPending, PENDING } from './draft';
import { loadCurrent, type RestoreTarget, restore } from './history';

interface Props {
  collection: Collection;
  target: RestoreTarget;
  onClose(): void;
}

export function RestoreDialog({ collection, target, onClose }: Props) {
  const { row, version } = target;
  const { value: current, error, reload } = useLoaded(() => loadCurrent(collection, row.id));
  const submit = async () => {
    if (isPending(row)) throw new Error(PENDING);
    if (current === undefined) throw new Error('The comparison has not loaded. Nothing was restored.');
    // The dialog may have been open for minutes.
    if ((await loadCurrent(collection, row.id))?._meta.version !== current?._meta.version) {
      reload();
      throw new Error('The record changed in the meantime. Nothing was restored: check the new comparison.');
    }
    await restore(collection, target);
    toast(`Restored ${summary(row)}.`);
    if (asOf.value) travelTo(undefined);
    else again();
  };
  return (
    <FormDialog title={`Restore ${summary(row)}?`} action="Restore" destructive onSubmit={submit} onClose={onClose}>
      <p>
        {current === null ? 'The record was deleted. This creates it again' : 'This writes a new version of the record'}
        , as it was at {localTime(version)}.
      </p>
      {current === undefined ? (
        <p class={error ? 'bad' : 'muted'}>{error ?? 'Comparing'}</p>
      ) : (
        <Comparison collection={collection} current={current} restored={row} />
      )}
      <p class="muted">Not compared: hidden fields, and many-to-many links (old ones return, newer ones stay).</p>
    </FormDialog>
  );
}

function Comparison({ collection, current, restored }: { collection: Collection; current: Row | null; restored: Row }) {
  const differences = differencesOf(current, restored).filter(({ name }) => {
    const kind = collection.fields.find(field => field.name === name)?.kind;
    // A related record that was renamed since is still the same reference.
    return kind === 'reference' ? current?.[name]?.id !== restored[name]?.id : kind !== 'many';
  });
  if (differences.length === 0) return <p>Its fields have the same values now.</p>;
  return (
    <div class="restore-diff scroll" role="region" aria-label="Comparison" tabIndex={0}>
      <table class="values mono diff">
        <thead>
          <tr class="muted">
            <th>field</th>
            <th>now</th>
            <th>after the restore</th>
          </tr>
        </thead>
        <tbody>
          {differences.map(({ name, before, after }) => (
            <tr key={name}>
              <th scope="row" class="field">
                {name}
              </th>
              <td>{before !== undefined && <del>{textOfValue(before)}</del>}</td>
              <td>
                {after === undefined ? (
                  <span class="muted">not in the schema then</span>
                ) : (
                  <ins>{textOfValue(after)}</ins>
                )}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
