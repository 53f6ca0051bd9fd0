//! The editor that lies over a cell while it is open.

import type { TargetedFocusEvent, TargetedKeyboardEvent } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { fieldNamed } from '../../collection';
import { parseJson } from '../../json';
import { collections } from '../../state/server';
import { summary } from '../../ui/Grid';
import { cancel, close, type Draft, draft, type } from './draft';
import { editsById, isCommitting } from './edits';
import { areLinked } from './Finder';
import { RelationField } from './RelationField';
import { cellOf, isNullable } from './typing';
import { ValueEditor } from './ValueEditor';

const FAULT = 'cell-fault';
const FINDER = 'cell-finder';

export function CellEditor({ open }: { open: Draft }) {
  const { collection, input, row, cell, before } = open;
  const box = useRef<HTMLDivElement>(null);
  // A text is not called wrong while it is being typed.
  const [isTried, setTried] = useState(before.faults?.[input.name] !== undefined);
  const faultOf = () => editsById.value.get(row.id)?.faults?.[input.name];
  const fault = isTried ? faultOf() : undefined;
  useLayoutEffect(() => {
    const control = box.current?.querySelector<HTMLElement>('input, textarea, select, button');
    control?.focus({ preventScroll: true });
    if (!(control instanceof HTMLInputElement || control instanceof HTMLTextAreaElement)) return;
    // A cell that was opened by typing holds that first letter.
    if (open.isTouched) control.setSelectionRange(cell.text.length, cell.text.length);
    else control.select();
  }, []);
  useLayoutEffect(() => {
    box.current?.scrollIntoView({ block: 'nearest', inline: 'nearest' });
  }, [fault, cell]);

  const isOpen = () => draft.value?.before === before;
  const leave = (act: () => void) => {
    box.current?.closest('td')?.focus({ preventScroll: true });
    if (isOpen()) act();
  };
  const done = async () => {
    if (input.kind === 'relation' && !(await areLinked(FINDER))) return;
    if (faultOf()) setTried(true);
    else leave(close);
  };
  const onKeyDown = (event: TargetedKeyboardEvent<HTMLElement>) => {
    // What is chosen from a list is chosen by the same keys, and lines are broken by one of them.
    if (event.defaultPrevented || event.isComposing || !['Enter', 'Escape'].includes(event.key)) return;
    if (event.key === 'Enter' && (event.shiftKey || event.target instanceof HTMLButtonElement)) return;
    event.preventDefault();
    // A key that is held down opened the cell: it does not close it too.
    if (event.repeat) return;
    if (event.key === 'Enter') return void done();
    cancel();
    leave(close);
  };
  const onFocusOut = async ({ currentTarget, relatedTarget }: TargetedFocusEvent<HTMLElement>) => {
    // Without a target the window lost the focus, or a control within was replaced.
    if (!relatedTarget || currentTarget.contains(relatedTarget as Node)) return;
    if ((input.kind !== 'relation' || (await areLinked(FINDER))) && isOpen()) close();
  };

  const label = `${input.name} of ${before.kind === 'create' ? 'a new record' : summary(row)}`;
  const target = collections.value.find(one => one.name === fieldNamed(collection, input.name)?.type);
  return (
    <div ref={box} class="cell" tabIndex={-1} onKeyDown={onKeyDown} onFocusOut={event => void onFocusOut(event)}>
      {input.kind === 'relation' && target ? (
        <div role="group" aria-label={label}>
          <RelationField
            id={FINDER}
            input={input}
            target={target}
            of={before.kind === 'update' ? { collection, id: row.id } : undefined}
            isLocked={isCommitting.value}
            value={cell.empty ? undefined : parseJson(cell.text)}
            onChange={value => type(cellOf(input, value))}
          />
        </div>
      ) : (
        <ValueEditor
          input={input}
          cell={cell}
          label={label}
          hint={before.kind === 'update' ? 'null' : input.required ? 'required' : 'default'}
          isOptional={before.kind === 'update' ? isNullable(collection, input.name) : !input.required}
          faultId={fault && FAULT}
          isLocked={isCommitting.value}
          onChange={type}
        />
      )}
      {fault && (
        <p id={FAULT} class="bad" role="alert">
          {fault}
        </p>
      )}
      <div class="buttons">
        <span class="grow muted">Pending until you commit</span>
        <button
          type="button"
          class="ghost"
          onClick={() => {
            cancel();
            leave(close);
          }}
        >
          Cancel
        </button>
        <button type="button" class="plain" onClick={() => void done()}>
          Done
        </button>
      </div>
    </div>
  );
}
