//! The editor that lies over a cell while it is open. Tab and Enter leave it as in a spreadsheet, so that what is typed
//! next never meets a button: those are reached by F2.

import type { TargetedFocusEvent, TargetedKeyboardEvent } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { parseJson } from '../../json';
import { summary } from '../../ui/Grid';
import { focusButton, focusFirst, focusForTyping, focusNext } from './cell-focus';
import { cancel, close, type Draft, draft, type, typeName } from './draft';
import { editsById, isCommitting } from './edits';
import { areLinked } from './Finder';
import { type Direction, directionOf, isCharacter, isComposing } from './keys';
import { targetOf } from './linking';
import { RelationField } from './RelationField';
import { cellOf, isNullable } from './typing';
import { ValueEditor } from './ValueEditor';

const FAULT = 'cell-fault';
const FINDER = 'cell-finder';

export function CellEditor({ open, go }: { open: Draft; go(direction: Direction): void }) {
  const { input, row, cell, before } = open;
  const box = useRef<HTMLDivElement>(null);
  // A text is not called wrong while it is being typed.
  const [isTried, setTried] = useState(before.faults?.[input.name] !== undefined);
  const faultOf = () => editsById.value.get(row.id)?.faults?.[input.name];
  const fault = isTried ? faultOf() : undefined;
  useLayoutEffect(() => focusFirst(box.current as HTMLElement), []);
  useLayoutEffect(() => {
    box.current?.scrollIntoView({ block: 'nearest', inline: 'nearest' });
  }, [fault, cell]);

  const isOpen = () => draft.value?.before === before;
  const leave = (direction?: Direction) => {
    box.current?.closest('td')?.focus({ preventScroll: true });
    if (isOpen()) close();
    if (direction) go(direction);
  };
  const done = (direction?: Direction) => {
    // A name has a fault until it is looked up, which leaving does.
    if (faultOf() && !draft.value?.name) setTried(true);
    else leave(direction);
  };
  const discard = () => {
    cancel();
    leave();
  };
  const onKeyDown = useKeys({ leave, done, discard });
  const onFocusOut = ({ currentTarget, relatedTarget }: TargetedFocusEvent<HTMLElement>) => {
    // Without a target the window lost the focus, or a control within was replaced.
    if (relatedTarget && !currentTarget.contains(relatedTarget as Node) && isOpen()) close();
  };

  return (
    <div ref={box} class="cell" tabIndex={-1} onKeyDown={onKeyDown} onFocusOut={onFocusOut}>
      <Control open={open} faultId={fault && FAULT} />
      {fault && (
        <p id={FAULT} class="bad" role="alert">
          {fault}
        </p>
      )}
      <div class="buttons">
        <span class="grow muted">
          Pending until you commit
          <span class="optional">
            <kbd>F2</kbd> goes to the buttons
          </span>
        </span>
        <button type="button" class="ghost" onClick={discard}>
          Cancel
        </button>
        <button type="button" class="plain" onClick={async () => (await areLinked(FINDER)) && done()}>
          Done
        </button>
      </div>
    </div>
  );
}

interface Exits {
  /** Keeps a text that is no value too, marked. */
  leave(direction: Direction): void;
  /** Stays at a text that is no value, and says why. */
  done(direction: Direction): void;
  discard(): void;
}

function useKeys({ leave, done, discard }: Exits) {
  /** What Tab stops at. */
  const stops = useRef<'fields' | 'controls'>('fields');
  return (event: TargetedKeyboardEvent<HTMLElement>) => {
    // What is chosen from a list is chosen by the same keys.
    if (event.defaultPrevented || isComposing(event)) return;
    const { key, target, currentTarget: editor } = event;
    const direction = directionOf(event);
    const isOnButton = target instanceof HTMLButtonElement;
    if (isCharacter(event)) {
      stops.current = 'fields';
      if (isOnButton || target === editor) focusForTyping(editor);
      return;
    }
    const breaksLine = direction === 'up' && target instanceof HTMLTextAreaElement;
    if (breaksLine || (direction === 'down' && isOnButton) || !(direction || key === 'Escape' || key === 'F2')) return;
    event.preventDefault();
    // A key that is held down opened the cell: it does not close it too.
    if (event.repeat) return;
    if (direction === 'left' || direction === 'right') {
      if (!focusNext(editor, stops.current, direction)) leave(direction);
    } else if (direction) done(direction);
    else if (key === 'Escape') discard();
    else {
      stops.current = 'controls';
      focusButton(editor);
    }
  };
}

function Control({ open, faultId }: { open: Draft; faultId?: string }) {
  const { collection, input, row, cell, before } = open;
  const label = `${input.name} of ${before.kind === 'create' ? 'a new record' : summary(row)}`;
  const target = targetOf(collection, input);
  if (target)
    return (
      <div role="group" aria-label={label}>
        <RelationField
          id={FINDER}
          input={input}
          target={target}
          of={before.kind === 'update' ? { collection, id: row.id } : undefined}
          isLocked={isCommitting.value}
          value={cell.empty ? undefined : parseJson(cell.text)}
          inCell={{ name: cell.name ?? '', onName: typeName }}
          onChange={value => type(cellOf(input, value))}
        />
      </div>
    );
  return (
    <ValueEditor
      input={input}
      cell={cell}
      label={label}
      hint={before.kind === 'update' ? 'null' : input.required ? 'required' : 'default'}
      isOptional={before.kind === 'update' ? isNullable(collection, input.name) : !input.required}
      faultId={faultId}
      isLocked={isCommitting.value}
      onChange={type}
    />
  );
}
