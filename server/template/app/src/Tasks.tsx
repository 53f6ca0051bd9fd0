// The user's tasks. The list is a subscription, so it follows every write, from any tab or device.

import { useLive } from '@vivarium-db/client/react';
import { type SubmitEvent, useState } from 'react';
import { graphql } from '../vivarium/graphql';
import { db } from './db';

const List = graphql('subscription { tasks(orderBy: { createdAt: DESC }, first: 100) { nodes { id text done } } }');
const Add = graphql('mutation ($text: String!) { addTask(text: $text) { id } }');
const Delete = graphql('mutation ($id: ID!) { deleteTask(by: { id: $id }) { task { id } } }');
const SetDone = graphql(`
  mutation ($id: ID!, $done: Boolean!) { updateTask(by: { id: $id }, data: { done: $done }) { task { id } } }
`);

/** Begins the id of a task that the server does not have yet. */
const DRAFT = 'draft:';

// Each write says how the list changes, which shows until the server's result includes the write.
const addTask = db.write('addTask', Add, ({ text }, { id, change }) => {
  change(List, ({ tasks }) => ({ tasks: { nodes: [{ id: DRAFT + id, text, done: false }, ...tasks.nodes] } }));
});
const setDone = db.write('setDone', SetDone, ({ id, done }, { change }) => {
  change(List, ({ tasks }) => ({ tasks: { nodes: tasks.nodes.map(one => (one.id === id ? { ...one, done } : one)) } }));
});
const deleteTask = db.write('deleteTask', Delete, ({ id }, { change }) => {
  change(List, ({ tasks }) => ({ tasks: { nodes: tasks.nodes.filter(one => one.id !== id) } }));
});

export function Tasks() {
  const { data, error, loading } = useLive(db, List);
  const [text, setText] = useState('');
  // A write throws only if it could not be stored. Outbox.tsx shows those that fail later.
  const [unstored, setUnstored] = useState<Error>();
  const report = (write: Promise<unknown>) => write.then(() => setUnstored(undefined), setUnstored);

  function add(event: SubmitEvent) {
    event.preventDefault();
    setText('');
    const write = addTask({ text });
    write.catch(() => setText(typed => typed || text));
    report(write);
  }

  return (
    <>
      <form className="add" onSubmit={add}>
        <input
          aria-label="New task"
          placeholder="What needs doing?"
          value={text}
          onChange={event => setText(event.target.value)}
          maxLength={200}
          required
        />
        <button type="submit">Add</button>
      </form>
      {(unstored ?? error) && <p role="alert">{(unstored ?? error)?.message}</p>}
      <ul>
        {data?.tasks.nodes.map(({ id, text, done }) => (
          <li key={id}>
            <label>
              <input
                type="checkbox"
                checked={done}
                disabled={id.startsWith(DRAFT)}
                onChange={() => report(setDone({ id, done: !done }))}
              />
              {text}
            </label>
            <button type="button" disabled={id.startsWith(DRAFT)} onClick={() => report(deleteTask({ id }))}>
              Delete
            </button>
          </li>
        ))}
      </ul>
      {loading && <p className="empty">Loading…</p>}
      {data?.tasks.nodes.length === 0 && <p className="empty">No tasks yet. Add your first one above.</p>}
    </>
  );
}
