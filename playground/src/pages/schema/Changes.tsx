//! What the text would change, each change with what it costs; and what to do about it: try, rehearse, apply.

import { signal } from '@preact/signals';
import { useState } from 'preact/hooks';
import { type Change, isOfModule } from '../../api/admin';
import { messageOf } from '../../api/errors';
import { tellProgress } from '../../progress';
import { go } from '../../router';
import { SHORTCUTS, shown } from '../../shortcuts';
import { privileges } from '../../state/session';
import { Prose } from '../../ui/Prose';
import { moduleHref } from '../../ui/Stack';
import { toast } from '../../ui/Toast';
import { counted } from '../../words';
import { accept, apply, busy, consent, isAccepted, outcome, progress, setForce, unaccepted } from './apply';
import { CostBadge } from './CostBadge';
import { affectsOnlyClients } from './cost';
import {
  applied,
  base,
  changes,
  discard,
  faults,
  isBehind,
  isChanged,
  mergeApplied,
  plan,
  subject,
  text,
  trouble,
  undoTo,
} from './declared';
import { isReady, queueReady, staged } from './files';
import { NextSteps } from './NextSteps';
import { collectionsIn, type Outline } from './outline';
import { Rehearsal } from './Rehearsal';
import { withRename } from './rename';

/** Whether the first schema of the database was applied in this window. */
const isFirst = signal(false);

/** Applies, and goes on to the import of the files that wait, or says what to do next. */
async function applyAndTell(): Promise<void> {
  const first = applied.value?.version === 0;
  if (!(await apply({ dryRun: false }))) return;
  isFirst.value = first;
  if (queueReady() || first || isChanged()) return;
  toast(`Version ${applied.value?.version} is live.`, { name: 'Query it', act: () => go('query') });
}

/** As the button: nothing that breaks is applied by a key. */
export function applyByKey(): void {
  if (isBlocked()) return;
  if (unaccepted().length > 0) toast('Some changes are breaking. Accept them on the right, then apply.');
  else void applyAndTell();
}

const isBlocked = (): boolean =>
  text.value.trim() === '' ||
  !isChanged() ||
  isBehind.value ||
  faults.value.length > 0 ||
  busy.value !== '' ||
  staged.value.some(one => one.isReading);

function discardAndTell(): void {
  const before = subject.value;
  const files = staged.value;
  staged.value = [];
  discard();
  const undo = undoTo(before);
  const act = () => {
    staged.value = [...files.filter(one => !one.isReading), ...staged.value];
    undo.act();
  };
  toast('Discarded the changes to the schema.', { ...undo, act });
}

export interface ChangesProps {
  draft: Outline;
  onFault(line: number, column: number): void;
  /** Replaces the text. */
  onText(sdl: string): void;
}

export function Changes({ draft, onFault, onText }: ChangesProps) {
  const [isRehearsing, setRehearsing] = useState(false);
  const breaking = changes.value.filter(change => change.safety === 'BREAKING');
  const isBlank = text.value.trim() === '';
  const blocked = isBlocked() || unaccepted().length > 0;
  const mayDiscard = isChanged() && busy.value === '';
  const imports = staged.value.some(one => isReady(one, draft));
  const first = isFirst.value && !isChanged() ? collectionsIn(draft)[0] : undefined;
  const { unfit, force } = consent.value;
  return (
    <>
      {first && <NextSteps collection={first.name} />}
      <div class="schema-changes" role="region" aria-label="Changes" tabIndex={0}>
        {trouble.value && <p class="note bad-note">{trouble.value}</p>}
        {isBlank && <p class="pad muted">The schema is empty.</p>}
        {isBehind.value && busy.value === '' && <Behind />}
        {faults.value.length > 0 && <Faults onFault={onFault} />}
        {plan.value &&
          !isBlank &&
          !isBehind.value &&
          !outcome.value?.good &&
          changes.value.length + faults.value.length === 0 && <p class="pad muted">No changes.</p>}
        {changes.value.length > 0 && <ChangeList changes={changes.value} onText={onText} />}
      </div>
      {outcome.value && (
        <p class={outcome.value.good ? 'note' : 'note bad-note'} role="alert">
          <b class={outcome.value.good ? 'ok' : 'bad'}>{outcome.value.good ? '✓' : '✗'}</b>
          <span class="grow">
            <Prose text={outcome.value.text} />
          </span>
        </p>
      )}
      <div class="bar wraps foot" role="group" aria-label="Apply">
        <Busy />
        <span class="grow" />
        {breaking.length > 1 && (
          <label class="check">
            <input
              type="checkbox"
              disabled={!plan.value}
              checked={unaccepted().length === 0}
              onChange={event => accept(breaking, event.currentTarget.checked)}
            />{' '}
            Accept all
          </label>
        )}
        {unfit !== undefined && (
          <label class="check">
            <input type="checkbox" checked={force} onChange={event => setForce(event.currentTarget.checked)} /> Set{' '}
            {counted(unfit, 'unconvertible value')} to null
          </label>
        )}
        {/* A button that becomes `disabled` by its own click would lose the focus. */}
        <button type="button" class="ghost" aria-disabled={!mayDiscard} onClick={() => mayDiscard && discardAndTell()}>
          Discard
        </button>
        <button
          type="button"
          class="plain"
          aria-disabled={blocked}
          onClick={() => blocked || void apply({ dryRun: true })}
        >
          Dry run
        </button>
        {privileges.value?.clusterAdmin && base.value > 0 && (
          <button type="button" class="plain" aria-disabled={isBlocked()} onClick={() => setRehearsing(!isBlocked())}>
            Rehearse
          </button>
        )}
        <button
          type="button"
          class={breaking.length > 0 ? 'run writes' : 'run'}
          aria-disabled={blocked}
          title={breaking.length === 0 ? shown(SHORTCUTS.apply.key) : undefined}
          onClick={() => blocked || void applyAndTell()}
        >
          Apply v{(applied.value?.version ?? 0) + 1}
          {imports && ' and import'}
        </button>
      </div>
      {isRehearsing && <Rehearsal onClose={() => setRehearsing(false)} />}
    </>
  );
}

/** In place of the changes, which would list the reverse of the newer version as if the user had written it. */
function Behind() {
  const version = applied.value?.version;
  const merge = async () => {
    const conflicts = await mergeApplied();
    toast(
      conflicts === 0
        ? `Merged version ${version} into the draft. Review your changes, then apply.`
        : `The merge has ${counted(conflicts, 'conflict')}. In the text, keep the right lines between <<<<<<< and >>>>>>>.`,
    );
  };
  return (
    <p class="note warn-note">
      Version {version} was applied after you started editing.
      <button type="button" class="plain" onClick={() => merge().catch(error => toast(messageOf(error)))}>
        Merge version {version} into the draft
      </button>
    </p>
  );
}

/** What is under way, and how far it is. */
function Busy() {
  const done = progress.value;
  // How many there are is not known of a large collection, and a bar without a value moves on its own.
  const known = done?.of.whole ? { max: Math.max(1, done.of.rows), value: Number(done.records) } : {};
  return (
    <div class={busy.value ? 'busy' : ''}>
      {busy.value && <progress aria-label={busy.value} {...known} />}
      <span role="status" class="muted">
        {busy.value}
      </span>
      {done && <span class="muted">{tellProgress(done)}</span>}
    </div>
  );
}

function ChangeList({ changes: list, onText }: { changes: readonly Change[]; onText: ChangesProps['onText'] }) {
  return (
    <ul class="entries" aria-label="Changes">
      {list.map((change, at) => (
        <li key={at} class="change">
          <code class="grow">{change.coordinate}</code>
          <CostBadge change={change} plan={list} />
          <span class="whole">
            <Prose text={change.description} />
            {affectsOnlyClients(change, list) && ' No data is lost: only clients may have to change.'}
          </span>
          {change.safety === 'BREAKING' && <Decision change={change} onText={onText} />}
        </li>
      ))}
    </ul>
  );
}

/** What somebody can say to a breaking change: it is meant, or it is only another name. */
function Decision({ change, onText }: { change: Change; onText: ChangesProps['onText'] }) {
  const { coordinate, successor } = change;
  const renamed = successor ? withRename(text.value, coordinate, successor) : undefined;
  return (
    <span class="whole decision">
      <label class="check">
        <input
          type="checkbox"
          disabled={!plan.value}
          checked={isAccepted(change)}
          onChange={event => accept([change], event.currentTarget.checked)}
        />{' '}
        Accept
      </label>
      {renamed && (
        <button type="button" class="plain" onClick={() => onText(renamed)}>
          Renamed to {successor}: keep the data
        </button>
      )}
    </span>
  );
}

function Faults({ onFault }: { onFault(line: number, column: number): void }) {
  return (
    <ul class="errors all" aria-label="Errors">
      {faults.value.map((fault, at) => (
        <li key={at}>
          {isOfModule(fault) ? (
            <a class="mono" href={moduleHref(fault)}>
              module {fault.line}:{fault.column}
            </a>
          ) : (
            <button type="button" class="link mono" onClick={() => onFault(fault.line, fault.column)}>
              {fault.line}:{fault.column}
            </button>
          )}
          <span>
            <Prose text={fault.message} />
          </span>
        </li>
      ))}
    </ul>
  );
}
