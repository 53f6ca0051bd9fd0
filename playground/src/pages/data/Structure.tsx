//! A list as its elements, and an embedded value as its members, each with the editor of its type. Together they are the
//! JSON text of the whole, in which a part that is no value yet stands as a string.

import { useLayoutEffect, useRef } from 'preact/hooks';
import type { Input } from '../../collection';
import { parseJson } from '../../json';
import { asStep, type Cell } from './edits';
import { cellOf, without } from './typing';
import { type EditorProps, ValueEditor } from './ValueEditor';
import { choicesOf, elementOf, isJson, isObject, JSON_SCALARS, membersOf, read, write } from './values';

/** More controls than these are slower to use than the JSON. */
const ELEMENTS_MAX = 50;
const DEPTH_MAX = 3;

/** In a JSON part, a string that is no value yet could not be told from one that is. */
const hasParts = (input: Input, depth = 0): boolean =>
  !(input.type in JSON_SCALARS) &&
  input.kind !== 'relation' &&
  (input.kind !== 'value' || (depth < DEPTH_MAX && membersOf(input).every(member => hasParts(member, depth + 1))));

function fits(input: Input, value: unknown): boolean {
  if (value === null) return true;
  if (input.list)
    return Array.isArray(value) && value.length <= ELEMENTS_MAX && value.every(one => fits(elementOf(input), one));
  if (input.kind !== 'value') return !isObject(value) && !Array.isArray(value);
  const members = membersOf(input);
  return (
    isObject(value) &&
    Object.entries(value).every(([name, one]) => members.some(member => member.name === name && fits(member, one)))
  );
}

/** Whether controls can show all of the text. */
export function isStructured(input: Input, { text, empty }: Cell): boolean {
  if (!isJson(input) || !hasParts(input)) return false;
  try {
    return empty || fits(input, parseJson(text));
  } catch {
    return false;
  }
}

/** What stands for a part in the JSON of the whole. */
function partOf(input: Input, { text, empty }: Cell): unknown {
  if (empty) return null;
  try {
    const value = isJson(input) ? parseJson(text) : read(input, text);
    return isJson(input) || write(input, value) === text ? value : text;
  } catch {
    return text;
  }
}

const partCell = (input: Input, value: unknown): Cell =>
  typeof value === 'string' ? { text: value, empty: false } : cellOf(input, value);

export function Structure(props: EditorProps) {
  const { input, cell, id, label, hint, faultId, isLocked, onChange } = props;
  const box = useRef<HTMLDivElement>(null);
  /** The part that gets the focus once it is drawn. */
  const focusAt = useRef<number | undefined>(undefined);
  useLayoutEffect(() => {
    if (focusAt.current === undefined) return;
    const part = box.current?.children[focusAt.current];
    (
      part?.querySelector<HTMLElement>('input, textarea, select') ??
      box.current?.querySelector<HTMLElement>(':scope > button')
    )?.focus();
    focusAt.current = undefined;
  });
  const value = cell.empty ? null : parseJson(cell.text);
  const set = (next: unknown, focus?: number) => {
    focusAt.current = focus;
    onChange({ text: JSON.stringify(next), empty: false });
  };
  const shared = { isLocked, isPart: true, hint: 'null' };

  const elements = (list: unknown[]) => {
    const element = elementOf(input);
    const blank = element.kind === 'value' ? {} : (choicesOf(element)[0] ?? '');
    return (
      <>
        {list.map((one, at) => (
          <div key={at} class="element">
            <ValueEditor
              {...shared}
              input={{ ...element, name: `${input.name} ${at + 1}` }}
              label={`${input.name} ${at + 1}`}
              isOptional={false}
              cell={partCell(element, one)}
              onChange={next => set(list.with(at, partOf(element, next)))}
            />
            <button
              type="button"
              class="ghost icon"
              aria-label={`Remove ${input.name} ${at + 1}`}
              disabled={isLocked}
              onClick={() => asStep(() => set(list.toSpliced(at, 1), list.length))}
            >
              ×
            </button>
          </div>
        ))}
        <button
          type="button"
          class="ghost add"
          aria-label={`Add to ${input.name}`}
          disabled={isLocked}
          onClick={() => set([...list, blank], list.length)}
        >
          + Add
        </button>
        {list.length === 0 && <span class="none muted mono">{value === null ? hint : '[]'}</span>}
      </>
    );
  };
  const members = (object: Record<string, unknown>) =>
    membersOf(input).map(member => (
      <div key={member.name} class="member">
        <span class="field mono ellipsis" aria-hidden="true" title={member.name}>
          {member.name}
        </span>
        <ValueEditor
          {...shared}
          input={member}
          label={`${input.name}.${member.name}`}
          hint={member.required ? 'required' : 'null'}
          isOptional={!member.required}
          cell={partCell(member, object[member.name])}
          onChange={next =>
            set(next.empty ? without(object, member.name) : { ...object, [member.name]: partOf(member, next) })
          }
        />
      </div>
    ));
  return (
    <div
      ref={box}
      id={id}
      class="structure grow"
      role="group"
      aria-label={label}
      aria-describedby={faultId}
      data-invalid={faultId && ''}
    >
      {input.list ? (
        elements(Array.isArray(value) ? value : [])
      ) : isObject(value) || input.required ? (
        members(isObject(value) ? value : {})
      ) : (
        <>
          <button
            type="button"
            class="ghost add"
            aria-label={`Fill in ${input.name}`}
            disabled={isLocked}
            onClick={() => set({}, 0)}
          >
            + Fill in
          </button>
          <span class="none muted mono">{hint}</span>
        </>
      )}
    </div>
  );
}
