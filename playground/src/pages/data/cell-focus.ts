//! Where the focus goes within the editor of a cell.

import { atOnce } from '../../ui/atOnce';

/** What takes a value or a part of one. The calendar's own field is out of reach. */
const FIELDS = 'input:not([tabindex="-1"]), textarea, select';
const CONTROLS = `${FIELDS}, button:enabled`;

function enter(control: HTMLElement | null | undefined): void {
  control?.focus({ preventScroll: true });
  if (control instanceof HTMLInputElement || control instanceof HTMLTextAreaElement) control.select();
}

export const focusFirst = (editor: Element): void =>
  enter(editor.querySelector<HTMLElement>(FIELDS) ?? editor.querySelector<HTMLElement>(CONTROLS));

/** Goes to the next or the previous field, or control of any kind. Returns whether there was one. */
export function focusNext(editor: Element, among: 'fields' | 'controls', side: 'left' | 'right'): boolean {
  const all = [...editor.querySelectorAll<HTMLElement>(among === 'fields' ? FIELDS : CONTROLS)];
  const wanted = side === 'right' ? Node.DOCUMENT_POSITION_FOLLOWING : Node.DOCUMENT_POSITION_PRECEDING;
  const beyond = all.filter(one => (document.activeElement?.compareDocumentPosition(one) ?? 0) & wanted);
  const next = side === 'right' ? beyond[0] : beyond.at(-1);
  enter(next);
  next?.scrollIntoView({ block: 'nearest', inline: 'nearest' });
  return next !== undefined;
}

/** Goes to the next button, or from the last one to the first field. */
export function focusButton(editor: Element): void {
  const buttons = [...editor.querySelectorAll<HTMLElement>('button:enabled')];
  const next = buttons[buttons.indexOf(document.activeElement as HTMLElement) + 1];
  if (next) next.focus();
  else focusFirst(editor);
}

/**
 * Makes room for a character whose key is going down: the browser then writes it where the focus is. A list gets a new
 * element for it, and any other value is replaced.
 */
export function focusForTyping(editor: Element): void {
  const add = editor.querySelector<HTMLElement>(':scope > .value-editor > .structure > .add');
  if (add) atOnce(() => add.click());
  else focusFirst(editor);
}
