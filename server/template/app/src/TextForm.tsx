// The form for the text of a new task, or of one that is being edited.

import { type SubmitEvent, useState } from 'react';

interface Props {
  label: string;
  action: string;
  initial?: string;
  /** If it throws, the form keeps its text. */
  onSave(text: string): Promise<unknown>;
  onCancel?(): void;
}

export function TextForm({ label, action, initial = '', onSave, onCancel }: Props) {
  const [text, setText] = useState(initial);
  // An <input> would drop the line breaks that another client has written.
  const Field = /[\r\n]/.test(initial) ? 'textarea' : 'input';

  function submit(event: SubmitEvent) {
    event.preventDefault();
    setText('');
    onSave(text.trim()).catch(() => setText(typed => typed || text));
  }

  return (
    <form className="text" onSubmit={submit} onKeyDown={event => event.key === 'Escape' && onCancel?.()}>
      <Field
        autoFocus={initial !== ''}
        aria-label={label}
        placeholder="What needs doing?"
        value={text}
        onChange={event => setText(event.target.value)}
        pattern=".*\S.*"
        title="A task needs more than spaces."
        maxLength={200}
        required
      />
      <button type="submit">{action}</button>
      {onCancel && (
        <button type="button" onClick={onCancel}>
          Cancel
        </button>
      )}
    </form>
  );
}
