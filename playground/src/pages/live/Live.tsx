//! The Live page: a subscription at the left, what it delivers at the right. It keeps running while other pages are open.

import { signal } from '@preact/signals';
import { useEffect, useState } from 'preact/hooks';
import { scoped } from '../../api/connection';
import type { Collection } from '../../collection';
import { offsetOf, replaceDocument, reveal } from '../../editor/create';
import { operationLanguage, useSchema } from '../../editor/graphql';
import { isKey, SHORTCUTS, shown } from '../../shortcuts';
import { collections, isEmpty, schema, schemaTrouble } from '../../state/server';
import { Editor, type EditorRef } from '../../ui/Editor';
import { Split } from '../../ui/Split';
import { toast } from '../../ui/Toast';
import { FirstSteps } from '../FirstSteps';
import { NothingReadable } from '../Hidden';
import { operationAt } from '../query/operation';
import { FeedView } from './FeedView';
import { Feed } from './feed';
import { changeStreamOf, liveQueryOf } from './samples';

const TEXT_SLOT = scoped('live.operation');
const feed = signal<Feed | undefined>(undefined);
const chosen = signal('');
const typed = signal(sessionStorage.getItem(TEXT_SLOT));
/** The editor of the latest visit, which an Undo from an earlier one must reach. */
const editor: EditorRef = { current: undefined };

function keepText(text: string): void {
  typed.value = text;
  sessionStorage.setItem(TEXT_SLOT, text);
}

export default function Live() {
  const collection = collections.value.find(one => one.name === chosen.value) ?? collections.value[0];
  if (isEmpty.value) return <FirstSteps />;
  if (!schema.value) return <p class="pad muted">{schemaTrouble.value || 'Loading'}</p>;
  return collection ? <Panes collection={collection} /> : <NothingReadable />;
}

function Panes({ collection }: { collection: Collection }) {
  const [pane, setPane] = useState(feed.value ? 'Messages' : 'Operation');
  const text = typed.value ?? changeStreamOf(collection, collections.value) ?? liveQueryOf(collection);
  const start = (sample?: string) => {
    if (!editor.current) return;
    if (sample) showSample(sample);
    const { doc, selection } = editor.current.state;
    if (startFeed(doc.toString(), selection.main.head)) setPane('Messages');
  };
  useKeys(start);
  useEffect(() => {
    if (editor.current && schema.value) useSchema(editor.current, schema.value);
  }, [schema.value]);
  const showPlace = (line: number, column: number) => {
    setPane('Operation');
    setTimeout(() => editor.current && reveal(editor.current, offsetOf(editor.current, line, column)));
  };
  const operation = (
    <>
      <Bar collection={collection} text={text} start={start} />
      <div class="grow">
        <Editor
          label="Subscription"
          doc={text}
          language={operationLanguage({ schema: schema.value })}
          onChange={keepText}
          view={editor}
        />
      </div>
    </>
  );
  const messages = feed.value ? (
    <FeedView feed={feed.value} onPlace={showPlace} />
  ) : (
    <div class="empty">
      <h2>No subscription yet</h2>
      <p>
        Start one, then change a record on the Data page or from your app. It keeps running while other pages are open.
      </p>
    </div>
  );
  const panes = [
    { name: 'Operation', width: innerWidth < 1280 ? 400 : 460, content: operation },
    { name: 'Messages', content: messages },
  ];
  return (
    <div class="page">
      <h1 class="unseen">Live</h1>
      <Split id="live" panes={panes} shown={pane} onShow={setPane} />
    </div>
  );
}

const isSample = (text: string): boolean =>
  collections.value.some(one => text === liveQueryOf(one) || text === changeStreamOf(one, collections.value));

/** Replaces the text, and offers it back if the user wrote it. */
function showSample(sample: string): void {
  const show = (text: string) => (editor.current ? replaceDocument(editor.current, text) : keepText(text));
  const before = editor.current?.state.doc.toString() ?? '';
  show(sample);

  if (before.trim() === '' || isSample(before)) return;
  const applies = () => typed.value === sample;
  toast('Your subscription was replaced.', { name: 'Undo', act: () => show(before), applies });
}

function startFeed(query: string, cursor: number): boolean {
  const { kind, name } = operationAt(query, cursor);
  if (kind !== 'subscription') {
    toast('This page runs subscriptions. Begin the operation with "subscription", or run it on the Query page.');
    return false;
  }
  feed.value?.stop();
  feed.value = new Feed({ query, operationName: name });
  void feed.value.start();
  return true;
}

function Bar({ collection, text, start }: { collection: Collection; text: string; start(sample?: string): void }) {
  const stream = changeStreamOf(collection, collections.value);
  const choose = (next: Collection) => {
    const showsTable = feed.value?.latest.value && !feed.value.log.value;
    chosen.value = next.name;
    start((!showsTable && changeStreamOf(next, collections.value)) || liveQueryOf(next));
  };
  return (
    <div class="bar wraps">
      <select
        aria-label="Collection"
        value={collection.name}
        onChange={event => choose(collections.value[event.currentTarget.selectedIndex] ?? collection)}
      >
        {collections.value.map(one => (
          <option key={one.name}>{one.name}</option>
        ))}
      </select>
      <button
        type="button"
        class="plain live-sample"
        aria-pressed={text === stream}
        disabled={!stream}
        title={stream ? undefined : 'A change stream needs a rule that allows SUBSCRIBE.'}
        onClick={() => start(stream)}
      >
        Changes
      </button>
      <button
        type="button"
        class="plain live-sample"
        aria-pressed={text === liveQueryOf(collection)}
        onClick={() => start(liveQueryOf(collection))}
      >
        Live query
      </button>
      <span class="grow" />
      <button type="button" class="run" onClick={() => start()}>
        {feed.value?.isActive ? 'Restart' : 'Start'} <kbd class="optional">{shown(SHORTCUTS.run.key)}</kbd>
      </button>
    </div>
  );
}

function useKeys(start: () => void): void {
  useEffect(() => {
    const onKeyDown = (event: KeyboardEvent) => {
      if (document.querySelector('dialog[open]')) return;
      if (isKey(event, SHORTCUTS.run.key)) start();
      else if (isKey(event, SHORTCUTS.cancel.key)) feed.value?.stop();
      else return;
      event.preventDefault();
      event.stopPropagation();
    };
    // In the capture phase, because the editor would insert a line.
    addEventListener('keydown', onKeyDown, true);
    return () => removeEventListener('keydown', onKeyDown, true);
  }, []);
}
