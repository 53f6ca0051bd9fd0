//! The values of a form, and its inputs. A problem is shown at its input, and what was typed stays.

import type { ComponentChildren } from 'preact';
import { useId, useState } from 'preact/hooks';
import { withLineEnds } from '../../../ui/TextArea';
import type { Problems } from './names';

/** What an input needs of its form. */
export interface Bound<T> {
  value: T;
  problem?: string;
  onValue(value: T): void;
}

export interface Form<V> {
  values: V;
  isValid: boolean;
  /** Of an input that is still empty, only after a submit. */
  problemOf(name: string, value: unknown): string | undefined;
  set(more: Partial<V>): void;
  bind<K extends keyof V & string>(name: K): Bound<V[K]>;
  showProblems(): void;
}

export function useForm<V>(initial: () => V, problemsOf: (values: V) => Problems): Form<V> {
  const [values, setValues] = useState(initial);
  const [wasSubmitted, setWasSubmitted] = useState(false);
  const problems = problemsOf(values);
  const problemOf = (name: string, value: unknown) => (wasSubmitted || value !== '' ? problems[name] : undefined);
  const set = (more: Partial<V>) => setValues(before => ({ ...before, ...more }));
  return {
    values,
    isValid: !Object.values(problems).some(Boolean),
    problemOf,
    set,
    bind: name => ({
      value: values[name],
      problem: problemOf(name, values[name]),
      onValue: value => setValues(before => ({ ...before, [name]: value })),
    }),
    showProblems: () => setWasSubmitted(true),
  };
}

interface TextProps extends Bound<string> {
  label: string;
  /** The label is only for screen readers. */
  bare?: boolean;
  hint?: string;
  placeholder?: string;
  /** Prose, where the others are code. */
  prose?: boolean;
  lines?: number;
  autofocus?: boolean;
  suggestions?: readonly string[];
}

export function TextInput({
  label,
  bare,
  value,
  problem,
  hint,
  prose,
  lines,
  suggestions,
  onValue,
  ...more
}: TextProps) {
  const id = useId();
  // An <input> drops line breaks. The element is chosen once, because a change of it would lose the focus.
  const [rowsMin] = useState(lines ?? (/[\r\n]/.test(value) ? 2 : 0));
  const shared = {
    id,
    value,
    class: prose ? undefined : 'mono',
    spellcheck: prose === true,
    autocomplete: 'off',
    'aria-invalid': problem ? true : undefined,
    'aria-describedby': problem || hint ? `${id}-note` : undefined,
    onInput: (event: Event) => onValue(withLineEnds(value, (event.currentTarget as HTMLInputElement).value)),
    ...more,
  };
  return (
    <div class="sdl-input">
      <label for={id} class={bare ? 'unseen' : undefined}>
        {label}
      </label>
      {rowsMin ? (
        <textarea rows={Math.max(rowsMin, value.split('\n').length)} {...shared} />
      ) : (
        <input type="text" list={suggestions && `${id}-list`} {...shared} />
      )}
      {suggestions && (
        <datalist id={`${id}-list`}>
          {suggestions.map(one => (
            <option key={one} value={one} />
          ))}
        </datalist>
      )}
      {(problem || hint) && (
        <small id={`${id}-note`} class={problem ? 'bad' : 'muted'}>
          {problem ?? hint}
        </small>
      )}
    </div>
  );
}

export function Select(props: Bound<string> & { label: string; bare?: boolean; children: ComponentChildren }) {
  const id = useId();
  return (
    <div class="sdl-input">
      <label for={id} class={props.bare ? 'unseen' : undefined}>
        {props.label}
      </label>
      <select id={id} value={props.value} onChange={event => props.onValue(event.currentTarget.value)}>
        {props.children}
      </select>
    </div>
  );
}

export function Check({ label, name, value, onValue }: Bound<boolean> & { label: string; name?: string }) {
  return (
    <label class="check">
      <input
        type="checkbox"
        aria-label={name}
        checked={value}
        onChange={event => onValue(event.currentTarget.checked)}
      />
      {label}
    </label>
  );
}

export function Options({ names }: { names: readonly string[] }) {
  return names.map(name => (
    <option key={name} value={name}>
      {name}
    </option>
  ));
}
