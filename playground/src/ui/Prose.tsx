//! A message or a description from the server. Of Markdown, these use only code in backticks.

/** Code, or a quoted value, whose backticks are its own. */
const CODE_OR_VALUE = /(`[^`]+`|"(?:[^"\\]|\\.)*")/;

export function Prose({ text }: { text: string }) {
  const parts = text
    .split(CODE_OR_VALUE)
    .map((part, at) => (at % 2 && part.startsWith('`') ? <code key={at}>{part.slice(1, -1)}</code> : part));
  return <>{parts}</>;
}
