//! The signed-in user's list. It is a live query, so it follows changes from this browser and from any other.

import { type SubmitEvent, useState } from 'react';
import { useMutation, useQuery, useSubscription } from 'urql';
import { ADD, DELETE, LIST, ME, TICK, type Todo } from './operations';
import { messageOf } from './vivarium';

export function Todos({ offline, onSignOut }: { offline: boolean; onSignOut(): void }) {
  const [me] = useQuery({ query: ME });
  return (
    <>
      <header>
        <h1>To-dos</h1>
        <span className="muted">{me.data?.users.nodes[0]?.email}</span>
        <button type="button" onClick={onSignOut}>
          Sign out
        </button>
      </header>
      {offline && <p role="alert">Reconnecting. The list may be out of date.</p>}
      <div className="card">
        <NewTodo />
        <ul aria-label="To-dos">
          <Page after={null} />
        </ul>
      </div>
    </>
  );
}

function NewTodo() {
  const [text, setText] = useState('');
  const [{ fetching, error }, add] = useMutation(ADD);
  const submit = async (event: SubmitEvent) => {
    event.preventDefault();
    const result = await add({ text: text.trim() });
    if (!result.error) setText('');
  };
  return (
    <form className="row" onSubmit={submit}>
      <input
        aria-label="New to-do"
        placeholder="What needs doing?"
        value={text}
        readOnly={fetching}
        onChange={event => setText(event.target.value)}
      />
      <button type="submit" disabled={fetching}>
        Add
      </button>
      {error && <p role="alert">{messageOf(error)}</p>}
    </form>
  );
}

/** One page of the list and, on request, the pages after it. */
function Page({ after }: { after: string | null }) {
  const [{ data, error }, resubscribe] = useSubscription({ query: LIST, variables: { after } });
  const [showsMore, setShowsMore] = useState(false);
  if (error) {
    return (
      <li className="row">
        <p role="alert">{messageOf(error)}</p>
        <button type="button" onClick={() => resubscribe()}>
          Try again
        </button>
      </li>
    );
  }
  if (!data) return <li className="row muted">Loading…</li>;
  const { nodes, pageInfo } = data.todos;
  if (nodes.length === 0 && !after) return <li className="row muted">Nothing to do yet.</li>;
  return (
    <>
      {nodes.map(todo => (
        <Item key={todo.id} {...todo} />
      ))}
      {pageInfo.hasNextPage && showsMore && <Page after={pageInfo.endCursor} />}
      {pageInfo.hasNextPage && !showsMore && (
        <li className="row">
          <button type="button" onClick={() => setShowsMore(true)}>
            Show older
          </button>
        </li>
      )}
    </>
  );
}

function Item({ id, text, done }: Todo) {
  const [ticking, tick] = useMutation(TICK);
  const [deleting, remove] = useMutation(DELETE);
  const error = deleting.error ?? ticking.error;
  return (
    <li className="row">
      <label>
        <input type="checkbox" checked={done} onChange={() => tick({ id, done: !done })} />
        <span>{text}</span>
      </label>
      <button type="button" aria-label={`Delete ${text}`} disabled={deleting.fetching} onClick={() => remove({ id })}>
        Delete
      </button>
      {error && <p role="alert">{messageOf(error)}</p>}
    </li>
  );
}
