// One task. Each write gets the whole task, so that Outbox.tsx can name it. The server ignores undeclared variables.

import { useRef, useState } from 'react';
import { flushSync } from 'react-dom';
import type { Task } from './operations';
import { TextForm } from './TextForm';
import { deleteTask, restoreTask, setDone, setText } from './writes';

interface Props {
  task: Task;
  /** Shows the error of a write that could not be stored. */
  report(write: Promise<unknown>): Promise<unknown>;
}

export function TaskRow({ task, report }: Props) {
  // The text at which editing began. Another device may change the task meanwhile.
  const [original, setOriginal] = useState<string>();
  const [saved, setSaved] = useState<string>();
  // A task that was deleted or edited here keeps its row until the next reload, so that a delete can be undone.
  const [mayUndo, setMayUndo] = useState(false);
  const editButton = useRef<HTMLButtonElement>(null);

  function startEditing() {
    setMayUndo(true);
    setOriginal(task.text);
    setSaved(undefined);
  }

  function stopEditing() {
    flushSync(() => setOriginal(undefined));
    editButton.current?.focus();
  }

  async function save(text: string) {
    if (text === original || text === task.text) return stopEditing();
    // Throwing keeps the form open, with what was typed.
    if (task.text !== original && !confirm(`Replace “${task.text}”, which was saved elsewhere?`))
      throw new Error('Cancelled');

    setSaved(text);
    await report(setText({ ...task, seen: task.text, text }));
    stopEditing();
  }

  function deleteOrRestore() {
    setMayUndo(true);
    report(task.deletedAt ? restoreTask(task) : deleteTask({ ...task, deletedAt: new Date().toISOString() }));
  }

  if (task.deletedAt && !mayUndo) return null;
  if (original !== undefined) {
    return (
      <li>
        <TextForm label="Text of the task" action="Save" initial={original} onSave={save} onCancel={stopEditing} />
        {task.text !== original && task.text !== saved && <p role="status">Changed elsewhere to “{task.text}”</p>}
      </li>
    );
  }
  return (
    <li>
      {task.deletedAt ? (
        <p role="status">Deleted “{task.text}”</p>
      ) : (
        <>
          <label>
            <input
              type="checkbox"
              checked={task.done}
              onChange={() => report(setDone({ ...task, done: !task.done }))}
            />
            {task.text}
          </label>
          <button type="button" ref={editButton} onClick={startEditing}>
            Edit
          </button>
        </>
      )}
      {/* One button for both, so that it keeps the keyboard's focus. */}
      <button type="button" onClick={deleteOrRestore}>
        {task.deletedAt ? 'Undo' : 'Delete'}
      </button>
    </li>
  );
}
