//! A dialog over the page: the browser keeps the focus within it, Escape closes it, and the focus goes back. It belongs to
//! the place where it was opened, and closes when the address leads to another.

import type { ComponentChildren } from 'preact';
import { useEffect, useLayoutEffect, useRef } from 'preact/hooks';
import { route } from '../router';

/** Where the focus was before the first of the dialogs that are open. */
let before: Element | null = null;

function giveFocusBack(): void {
  if (document.querySelector('dialog[open]')) return;
  const target = before === document.body ? document.querySelector('main') : before;
  if (target instanceof HTMLElement) target.focus();
  before = null;
}

interface Props {
  label: string;
  /** A stray click beside the dialog does not close it. */
  ignoresBackdrop?: boolean;
  onClose(): void;
  children: ComponentChildren;
}

export function Dialog(props: Props) {
  const element = useRef<HTMLDialogElement>(null);
  // Before anything is painted: the next key belongs to the dialog.
  useLayoutEffect(() => {
    before ??= document.activeElement;
    element.current?.showModal();
    // Until it is gone from the page, the browser lets nothing outside have the focus.
    return () => queueMicrotask(giveFocusBack);
  }, []);
  const { page, rest } = route.value;
  const opened = useRef({ page, rest });
  useEffect(() => {
    if (opened.current.page !== page || opened.current.rest !== rest) props.onClose();
  }, [page, rest]);
  return (
    <dialog
      ref={element}
      aria-label={props.label}
      // "close" comes a frame after Escape, and would undo a key that opens the dialog again meanwhile.
      onCancel={event => event.target === element.current && props.onClose()}
      onClose={() => element.current && props.onClose()}
      onClick={event => !props.ignoresBackdrop && event.target === element.current && element.current?.close()}
    >
      {props.children}
    </dialog>
  );
}
