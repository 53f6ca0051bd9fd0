//! The editor of a value, by its type, in cells, forms and filters. It holds text: what is no value stays as it was typed.

import type { TargetedKeyboardEvent } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';
import { type Input, isUpload } from '../../collection';
import { indent, parseJson } from '../../json';
import { localTime, parseMoment } from '../../moment';
import { TextArea } from '../../ui/TextArea';
import { asStep, type Cell } from './edits';
import { FileEditor } from './Files';
import { isComposing } from './keys';
import { isStructured, Structure } from './Structure';
import { cellOf, EMPTY } from './typing';
import { choicesOf, isJson } from './values';

export interface EditorProps {
  input: Input;
  cell: Cell;
  /** Of the control, or of the group of controls. */
  id?: string;
  label: string;
  /** What stands for no value: "null", or the default of a new record. */
  hint: string;
  /** Whether it can be without a value. */
  isOptional: boolean;
  /** The id of the message that says why the text is no value. */
  faultId?: string;
  isLocked?: boolean;
  /** Of a list or an embedded value: only the whole is switched to JSON. */
  isPart?: boolean;
  onChange(cell: Cell): void;
}

/** Enter does what it does in a field of one line; Shift and Enter break the line. */
function submit(event: TargetedKeyboardEvent<HTMLTextAreaElement>): void {
  const { form } = event.currentTarget;
  if (event.key !== 'Enter' || event.shiftKey || isComposing(event) || !form) return;
  event.preventDefault();
  form.requestSubmit();
}

export function ValueEditor(props: EditorProps) {
  if (!isUpload(props.input)) return <TextEditor {...props} />;
  return (
    <div class="value-editor">
      <FileEditor {...props} />
      <span class="tools">{props.isOptional && <NullButton {...props} />}</span>
    </div>
  );
}

function TextEditor(props: EditorProps) {
  const { input, cell, hint, isOptional, isLocked, onChange } = props;
  const [isRaw, setRaw] = useState(false);
  // Deleting all that was typed over no value leaves no value. An empty string takes the button then.
  const [wasEmpty] = useState(cell.empty);
  const isString = input.type === 'String' && !input.list;
  const set = (text: string) =>
    onChange({ text, empty: text === '' && (isString ? wasEmpty : isOptional || wasEmpty) });
  const marked = {
    id: props.id,
    'aria-label': props.label,
    'aria-invalid': props.faultId ? ('true' as const) : undefined,
    'aria-describedby': props.faultId,
  };
  const placeholder = cell.empty ? hint : isString ? '"" (empty string)' : undefined;
  const shared = {
    ...marked,
    class: 'grow mono',
    value: cell.text,
    placeholder,
    readOnly: isLocked,
    dir: 'auto' as const,
  };
  const choices = choicesOf(input);
  const hasStructure = isStructured(input, cell);
  return (
    <div class="value-editor">
      {choices.length > 0 ? (
        <select
          {...marked}
          class="grow"
          disabled={isLocked}
          value={cell.text}
          onChange={event => set(event.currentTarget.value)}
        >
          {(isOptional || cell.empty) && <option value="">{hint}</option>}
          {[...new Set([...choices, ...(cell.empty ? [] : [cell.text])])].map(value => (
            <option key={value} value={value}>
              {value}
            </option>
          ))}
        </select>
      ) : hasStructure && !isRaw ? (
        <Structure {...props} />
      ) : isJson(input) ? (
        <TextArea
          {...shared}
          dir="ltr"
          spellcheck={false}
          onText={set}
          onKeyDown={submit}
          onFocus={() => setRaw(true)}
        />
      ) : isString ? (
        <TextArea {...shared} onText={set} onKeyDown={submit} />
      ) : (
        <input {...shared} autocomplete="off" onInput={event => set(event.currentTarget.value)} />
      )}
      <span class="tools">
        {!input.list && input.type.startsWith('Date') && !isLocked && <DatePicker {...props} />}
        {hasStructure && !props.isPart && (
          <button
            type="button"
            class="ghost"
            aria-label={`Edit ${input.name} as JSON`}
            aria-pressed={isRaw}
            onClick={() => setRaw(!isRaw)}
          >
            JSON
          </button>
        )}
        {isJson(input) && (isRaw || !hasStructure) && isIndentable(cell.text) && !isLocked && (
          <button
            type="button"
            class="ghost"
            aria-label={`Format ${input.name}`}
            onClick={() => asStep(() => set(indent(cell.text)))}
          >
            Format
          </button>
        )}
        {isOptional && choices.length === 0 && <NullButton {...props} />}
      </span>
    </div>
  );
}

/** A second press brings back what the first one took. Where it took nothing, a text becomes the empty string. */
function NullButton({ input, cell, hint, isLocked, onChange }: EditorProps) {
  const [taken, setTaken] = useState<Cell>();
  // An effect after the paint could follow the next press, and forget what that one took.
  useLayoutEffect(() => {
    if (!cell.empty) setTaken(undefined);
  }, [cell.empty]);
  const other = taken ?? (input.type === 'String' && !input.list ? { text: '', empty: false } : undefined);
  const toggle = () => {
    setTaken(cell.empty || cell.text === '' ? undefined : cell);
    onChange((cell.empty && other) || EMPTY);
  };
  return (
    <button
      type="button"
      class="ghost"
      aria-label={hint === 'null' ? `Set ${input.name} to null` : `Leave ${input.name} unset`}
      aria-pressed={cell.empty}
      title={cell.empty && other ? `Press for ${taken ? 'the value before' : 'an empty string'}` : undefined}
      disabled={isLocked || (cell.empty && !other)}
      onClick={() => asStep(toggle)}
    >
      {hint === 'null' ? 'null' : 'unset'}
    </button>
  );
}

function isIndentable(text: string): boolean {
  try {
    return /^[[{][^\n]{2,}$/.test(text) && parseJson(text) !== undefined;
  } catch {
    return false;
  }
}

/** The browser's calendar beside the text: its own field would drop what is not a date. */
function DatePicker({ input, cell, onChange }: EditorProps) {
  const isDay = input.type === 'Date';
  const moment = parseMoment(cell.text);
  const value = !moment ? '' : isDay ? cell.text : localTime(moment).slice(0, 16).replace(' ', 'T');
  return (
    <span class="date-picker">
      <input
        type={isDay ? 'date' : 'datetime-local'}
        tabIndex={-1}
        aria-hidden="true"
        value={value}
        onInput={({ currentTarget }) => {
          const picked = isDay ? currentTarget.value : parseMoment(currentTarget.value);
          if (picked) onChange(cellOf(input, picked));
        }}
      />
      <button
        type="button"
        class="ghost icon"
        aria-label={`Pick ${input.name} from a calendar`}
        onClick={event => (event.currentTarget.previousElementSibling as HTMLInputElement).showPicker()}
      >
        <svg viewBox="0 0 16 16" width="14" height="14" aria-hidden="true">
          <path d="M2.5 3.5h11v10h-11zM2.5 6.5h11M5 2v3M11 2v3" fill="none" stroke="currentColor" stroke-width="1.2" />
        </svg>
      </button>
    </span>
  );
}
