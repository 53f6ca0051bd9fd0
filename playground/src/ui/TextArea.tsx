//! A text of one line or more. It begins as one line and grows; Shift and Enter break a line, Enter alone belongs to what is
//! around it. A text field of one line would take the line breaks out of what it shows.

import type { TextareaHTMLAttributes } from 'preact';

/** More is scrolled. */
const LINES_MAX = 8;

interface Props extends Omit<TextareaHTMLAttributes, 'onInput'> {
  value: string;
  onText(text: string): void;
}

/** A browser reports every line break as `\n`. Those outside the edited part stay as they were. */
export function withLineEnds(before: string, typed: string): string {
  if (!before.includes('\r')) return typed;
  const units = before.match(/\r\n|./gs) ?? [];
  const shown = before.replace(/\r\n?/g, '\n');
  const shared = Math.min(shown.length, typed.length);

  let head = 0;
  while (head < shared && shown[head] === typed[head]) head += 1;
  let tail = 0;
  while (head + tail < shared && shown.at(-1 - tail) === typed.at(-1 - tail)) tail += 1;

  const edited = typed.slice(head, typed.length - tail).replaceAll('\n', before.includes('\r\n') ? '\r\n' : '\n');
  return [...units.slice(0, head), edited, ...units.slice(units.length - tail)].join('');
}

export function TextArea({ onText, ...props }: Props) {
  const { value } = props;
  return (
    <textarea
      {...props}
      class={`text ${props.class ?? ''}`}
      rows={Math.min(LINES_MAX, value.split('\n').length)}
      onInput={event => onText(withLineEnds(value, event.currentTarget.value))}
    />
  );
}
