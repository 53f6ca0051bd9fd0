//! A dialog with one action. It runs the action once at a time, closes on success and shows a failure in place.
//! Closing it does not stop an action that is running: a message then tells the outcome, and the page loads its lists again.

import type { ComponentChildren, InputHTMLAttributes, TargetedSubmitEvent } from 'preact';
import { useRef, useState } from 'preact/hooks';
import { isCancelled, messageOf } from '../api/errors';
import { Dialog } from './Dialog';
import { toast } from './Toast';
import { useLifetime } from './useLifetime';
import { reloadAll } from './useLoaded';

/** Returns the text of a form's field by its name. */
export type FormValues = (name: string) => string;

interface Props {
  title: string;
  action: string;
  destructive?: boolean;
  /** The action is not offered yet. */
  isWaiting?: boolean;
  onSubmit(values: FormValues): unknown;
  onClose(): void;
  children: ComponentChildren;
}

export function FormDialog({ title, action, destructive, isWaiting, onSubmit, onClose, children }: Props) {
  const [error, setError] = useState('');
  const [busy, setBusy] = useState(false);
  const running = useRef(false);
  const wasLeftRunning = useRef(false);
  const lifetime = useLifetime();
  const leave = () => {
    wasLeftRunning.current ||= running.current;
    onClose();
  };
  const submit = async (event: TargetedSubmitEvent<HTMLFormElement>) => {
    event.preventDefault();
    if (running.current || isWaiting) return;
    const data = new FormData(event.currentTarget);
    running.current = true;
    setBusy(true);
    setError('');
    try {
      await onSubmit(name => String(data.get(name) ?? ''));
      // The user may have cancelled meanwhile, and opened another dialog.
      if (!lifetime.aborted) onClose();
      if (wasLeftRunning.current) toast(`“${action}” was already running when its dialog closed, and has succeeded.`);
    } catch (failure) {
      if (lifetime.aborted && !isCancelled(failure)) toast(`${action}: ${messageOf(failure)}`);
      setError(messageOf(failure));
      running.current = false;
      setBusy(false);
    }
    if (wasLeftRunning.current) reloadAll();
  };
  // The dialog closes when its action ends, and text that was typed meanwhile would seem saved.
  const ignoreWhileRunning = (event: Event) => running.current && event.preventDefault();
  return (
    <Dialog label={title} onClose={leave}>
      <form onSubmit={event => void submit(event)} onBeforeInput={ignoreWhileRunning}>
        <div class="body form">
          <h2>{title}</h2>
          {children}
          {error && (
            <p class="bad" role="alert">
              {error}
            </p>
          )}
        </div>
        <div class="buttons">
          <button type="button" class="ghost" onClick={leave}>
            Cancel
          </button>
          <button type="submit" class={destructive ? 'run writes' : 'run'} aria-disabled={busy || isWaiting === true}>
            {action}
          </button>
        </div>
      </form>
    </Dialog>
  );
}

type FieldProps = Pick<InputHTMLAttributes, 'name' | 'defaultValue' | 'readOnly' | 'autocomplete' | 'autofocus'> & {
  label: string;
  secret?: boolean;
  suggestions?: readonly string[];
  onInput?: (event: { currentTarget: HTMLInputElement }) => void;
};

/** A required line of text. */
export function TextField({ label, secret, suggestions, ...attributes }: FieldProps) {
  const list = `${attributes.name}-suggestions`;
  const shared = { required: true, spellcheck: false, autocomplete: 'off', ...attributes };
  return (
    <>
      <label class="column">
        {label}
        {secret ? <input type="password" {...shared} /> : <input type="text" list={list} {...shared} />}
      </label>
      {!secret && (
        <datalist id={list}>
          {suggestions?.map(value => (
            <option key={value} value={value} />
          ))}
        </datalist>
      )}
    </>
  );
}
