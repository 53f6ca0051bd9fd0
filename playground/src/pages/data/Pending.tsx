//! What is changed and not committed: every change as a diff, the mutation that it becomes, and the commit.

import type { Input } from '../../collection';
import { go } from '../../router';
import { SHORTCUTS, shown } from '../../shortcuts';
import { openTab } from '../../state/tabs';
import { labelOfValue } from '../../ui/FieldDiff';
import { summary } from '../../ui/Grid';
import { toast } from '../../ui/Toast';
import { counted } from '../../words';
import { again } from './browse';
import {
  checkEdits,
  commit,
  drop,
  type Edit,
  edits,
  isCommitting,
  mutationOf,
  type Refusal,
  refused,
  returner,
  textOf,
} from './edits';
import { areLinked } from './Finder';
import { type Linked, linksOf, nameOfKey } from './linking';

/** Whether all that is typed is part of the edits. If not, `refused` says so. */
async function isAllTaken(): Promise<boolean> {
  if (await areLinked()) return checkEdits();
  refused.value = [{ message: 'Nothing was saved. Choose the related record, or clear its search.' }];
  return false;
}

/** Commits, and says what came of it. */
export async function commitAndTell(): Promise<void> {
  if (!(await isAllTaken()) || edits.value.length === 0) return;
  const count = edits.value.length;
  if (await commit(again)) toast(`Committed ${counted(count, 'change')}.`);
}

/** Discards a change, or all, and offers them back. */
function discard(id?: string): void {
  const before = edits.value.length;
  const act = returner();
  drop(id);
  const gone = before - edits.value.length;
  if (gone > 0) toast(`Discarded ${counted(gone, 'change')}.`, { name: 'Undo', act });
}

export function Pending({ open }: { open(edit: Edit): void }) {
  const list = edits.value;
  if (list.length === 0) return null;
  const show = async () => {
    if (!(await isAllTaken())) return;
    const { query, variables } = mutationOf(edits.value);
    void openTab({ query, variables: textOf(variables) });
    go('query');
  };
  const refusalsOf = (at?: number) =>
    refused.value.filter(one => one.at === at).map(one => <Refused key={one.message} refusal={one} />);
  const changed = refused.value.find(one => one.code === 'PRECONDITION_FAILED');
  return (
    <section class="pending" aria-label="Pending changes">
      <ul class="entries">
        {list.map((edit, at) => (
          <li key={edit.id}>
            <span class="grow">
              <button
                type="button"
                class="link change-link"
                disabled={edit.kind === 'delete'}
                onClick={() => open(edit)}
              >
                <Diff edit={edit} />
              </button>
              {refusalsOf(at)}
            </span>
            <button type="button" class="ghost icon" aria-label="Discard this change" onClick={() => discard(edit.id)}>
              ×
            </button>
          </li>
        ))}
      </ul>
      {refusalsOf()}
      {changed && (
        <p class="note warn-note">
          Someone else changed this record. Nothing was saved.
          <button
            type="button"
            class="plain"
            onClick={() => {
              if (changed.at !== undefined) drop(list[changed.at]?.id);
              void again();
            }}
          >
            Keep their changes
          </button>
        </p>
      )}
      <div class="bar wraps foot">
        <span class="grow muted">{counted(list.length, 'pending change')}</span>
        <button type="button" class="ghost" onClick={() => void show()}>
          Show mutation
        </button>
        <button type="button" class="ghost" onClick={() => discard()}>
          Discard all
        </button>
        <button type="button" class="run" disabled={isCommitting.value} onClick={() => void commitAndTell()}>
          Commit <kbd class="optional">{shown(SHORTCUTS.commit.key)}</kbd>
        </button>
      </div>
    </section>
  );
}

function Refused({ refusal: { fields = [], message } }: { refusal: Refusal }) {
  return (
    <p class="bad refusal" role="alert">
      ✗ {fields.length > 0 && <b class="mono">{fields.join(', ')}: </b>}
      {message}
    </p>
  );
}

/** What is linked and what is let go of, by name. */
function LinksDiff({ name, value, before }: { name: string; value: unknown; before: unknown }) {
  const linked = before && typeof before === 'object' && 'id' in before ? [before as Linked] : [];
  const { connect, disconnect, create } = linksOf(value, linked);
  const added = [...connect, ...create];
  return (
    <code class="mono diff">
      <span class="field">{name}</span> {disconnect.length > 0 && <del>{disconnect.map(nameOfKey).join(', ')}</del>}{' '}
      {added.length > 0 && <ins>{added.map(nameOfKey).join(', ')}</ins>}
    </code>
  );
}

function Diff({ edit }: { edit: Edit }) {
  if (edit.kind === 'delete') {
    return (
      <>
        <b class="bad">delete</b> {edit.collection.name} {summary(edit.before)}
      </>
    );
  }
  const { collection } = edit;
  const before = edit.kind === 'update' ? edit.before : undefined;
  const diffOf = ({ name, kind }: Input) => {
    const field = collection.fields.find(one => one.name === name);
    const isInvalid = edit.faults?.[name] !== undefined;
    if (!isInvalid && !(name in edit.data)) return null;
    if (!isInvalid && kind === 'relation')
      return <LinksDiff key={name} name={name} value={edit.data[name]} before={before?.[name]} />;
    return (
      <code key={name} class="mono diff">
        <span class="field">{name}</span>{' '}
        {before && (
          <>
            <del>{labelOfValue(before[name] ?? null, field)}</del> →{' '}
          </>
        )}
        {isInvalid ? <b class="bad">✗ invalid</b> : <ins>{labelOfValue(edit.data[name], field)}</ins>}{' '}
      </code>
    );
  };
  return (
    <>
      {!before && <b class="ok">create </b>}
      {collection.name}
      {before && ` ${summary(before)}`}: {(before ? collection.update : collection.create).map(diffOf)}
    </>
  );
}
