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

export function Tasks() {
  const { data, error } = useLive(db, List);
  const [refusal, setRefusal] = useState<Error>();
  const report = (write: Promise<unknown>) => write.then(() => setRefusal(undefined), setRefusal);

  function add(event: SubmitEvent<HTMLFormElement>) {
    event.preventDefault();
    report(db.request(Add, { text: String(new FormData(event.currentTarget).get('text')) }));
    event.currentTarget.reset();
  }

  return (
    <>
      <header>
        <h1>Tasks</h1>
        <button type="button" onClick={() => report(db.auth.signOut())}>
          Sign out
        </button>
      </header>
      <form onSubmit={add}>
        <input name="text" aria-label="New task" placeholder="Add a task, and press Enter" maxLength={200} required />
      </form>
      {(refusal ?? error) && <p role="alert">{(refusal ?? error)?.message}</p>}
      <ul>
        {data?.tasks.nodes.map(({ id, text, done }) => (
          <li key={id}>
            <label>
              <input type="checkbox" checked={done} onChange={() => report(db.request(SetDone, { id, done: !done }))} />
              {text}
            </label>
            <button type="button" onClick={() => report(db.request(Delete, { id }))}>
              Delete
            </button>
          </li>
        ))}
      </ul>
    </>
  );
}
