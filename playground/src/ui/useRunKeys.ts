//! The keys of Run and Cancel, wherever the focus is on a page.

import { useEffect, useRef } from 'preact/hooks';
import { isKey, SHORTCUTS } from '../shortcuts';

export function useRunKeys(run: () => void, cancel: () => void): void {
  const latest = useRef({ run, cancel });
  latest.current = { run, cancel };
  useEffect(() => {
    const onKeyDown = (event: KeyboardEvent) => {
      if (event.defaultPrevented || document.querySelector('dialog[open]')) return;
      if (isKey(event, SHORTCUTS.run.key)) latest.current.run();
      else if (isKey(event, SHORTCUTS.cancel.key)) latest.current.cancel();
      else return;
      event.preventDefault();
    };
    addEventListener('keydown', onKeyDown);
    return () => removeEventListener('keydown', onKeyDown);
  }, []);
}
