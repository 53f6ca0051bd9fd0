//! The action of a dialog or a form. It runs once at a time, and closing the dialog does not stop it: a message then
//! reports the outcome, and the page loads its lists again.

import { useRef, useState } from 'preact/hooks';
import { isCancelled, isUnanswered, messageOf, messageOfWrite } from '../api/errors';
import { toast } from './Toast';
import { useLifetime } from './useLifetime';
import { reloadAll } from './useLoaded';

interface Steps<T> {
  /** Begins the message of a late failure. */
  name: string;
  work(): T | Promise<T>;
  /** Gets the result while the dialog is open. */
  show(result: T): void;
  /** The result as a message, if the dialog has closed. */
  tell?(result: T): string;
  /** It changes no data, so a lost response leaves no doubt, and a late success needs no message. */
  isReadOnly?: boolean;
}

const PERHAPS_DONE = 'Your earlier attempt got no response, and may have succeeded. This attempt failed:';

export function useAction() {
  const [isRunning, setRunning] = useState(false);
  const [error, setError] = useState('');
  // A second submit can come before the next render.
  const running = useRef(false);
  // A retry that meets the effect of the first attempt fails as if someone else had interfered.
  const isInDoubt = useRef(false);
  const lifetime = useLifetime();

  async function run<T>({ name, work, show, tell, isReadOnly }: Steps<T>): Promise<void> {
    if (running.current) return;
    running.current = true;
    setRunning(true);
    setError('');

    try {
      const result = await work();
      isInDoubt.current = false;
      if (!lifetime.aborted) show(result);
      else if (!isReadOnly) toast(tell?.(result) ?? `“${name}” has succeeded.`);
    } catch (failure) {
      const isLost = !isReadOnly && isUnanswered(failure);
      const reason = isLost ? messageOfWrite(failure) : messageOf(failure);
      const text = isInDoubt.current && !isLost ? `${PERHAPS_DONE} ${reason}` : reason;
      isInDoubt.current ||= isLost;
      if (!lifetime.aborted) setError(text);
      else if (!isCancelled(failure)) toast(`${name}: ${text}`);
    }

    if ((lifetime.aborted || isInDoubt.current) && !isReadOnly) reloadAll();
    running.current = false;
    setRunning(false);
  }
  return { run, isRunning, error, setError };
}
