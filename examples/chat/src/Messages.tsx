// The messages of one channel, and the form that sends one.

import { useLiveList } from '@vivarium-db/client/react';
import { type SubmitEvent, useRef, useState } from 'react';
import { graphql } from '../vivarium/graphql';
import { useReport } from './Alerts';
import { Avatar, type Person } from './Avatar';
import { db } from './db';

const ChannelMessages = graphql(`
  subscription ChannelMessages($channel: String!, $first: Int!, $after: String, $before: String) {
    channel(by: { name: $channel }) {
      messages(orderBy: { sentAt: DESC }, first: $first, after: $after, before: $before) {
        edges { cursor node { id text sentAt answer answerStatus author { name picture { url } } } }
      }
    }
  }
`);

const Send = graphql(`
  mutation Send($channel: String!, $text: String!) {
    createMessage(data: { channel: { connect: { name: $channel } }, text: $text }) { message { id } }
  }
`);

const TIME = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'short' });

/** Shows the message at once. Without a network it waits, behind those that were sent before it. */
function send(channel: string, text: string, author: Person) {
  const unsent = { id: `unsent-${Math.random()}`, text, sentAt: '', answer: null, answerStatus: null, author };
  return db.request(
    Send,
    { channel, text },
    { optimistic: [[ChannelMessages, { channel }, nodes => [unsent, ...nodes]]] },
  );
}

export function Messages({ channel, me }: { channel: string; me: Person }) {
  const messages = useLiveList(db, ChannelMessages, { channel }, { pageSize: 30 });
  const [draft, setDraft] = useState('');
  const scroller = useRef<HTMLDivElement>(null);
  const report = useReport();

  function submit(event: SubmitEvent) {
    event.preventDefault();
    const text = draft.trim();
    if (!text) return;
    setDraft('');
    // In a reversed column, 0 is the end.
    scroller.current?.scrollTo(0, 0);
    send(channel, text, me).catch(error => {
      report(error);
      setDraft(typed => `${text} ${typed}`.trim());
    });
  }

  return (
    <>
      <div className="history" ref={scroller}>
        {messages.error && <p role="alert">{messages.error.message}</p>}
        <ol aria-label="Messages">
          {messages.nodes.toReversed().map(({ id, text, sentAt, answer, answerStatus, author }) => (
            <li key={id} className={sentAt ? undefined : 'sending'}>
              <Avatar person={author} />
              <div>
                <b>{author.name}</b> <small>{sentAt ? TIME.format(new Date(sentAt)) : 'sending…'}</small>
                <p>{text}</p>
                {answerStatus && (
                  <blockquote className={answerStatus.toLowerCase()}>
                    <b>Gecko</b> {answer ?? 'is thinking…'}
                  </blockquote>
                )}
              </div>
            </li>
          ))}
        </ol>
        {messages.hasMore && (
          <button type="button" disabled={messages.loadingMore} onClick={messages.loadMore}>
            Show older
          </button>
        )}
      </div>
      <form className="composer" onSubmit={submit}>
        <input
          aria-label="Message"
          placeholder={`Write to #${channel}, or ask @gecko`}
          value={draft}
          onChange={event => setDraft(event.target.value)}
        />
        <button type="submit">Send</button>
      </form>
    </>
  );
}
