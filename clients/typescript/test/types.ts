// The compiler checks that types flow from the documents of gql.tada and graphql-codegen. Nothing here runs.

import type { TypedDocumentNode } from '@apollo/client';
import type { Client } from '@vivarium-db/client';
import { useLive, useLiveList } from '@vivarium-db/client/react';
import type { TadaDocumentNode } from 'gql.tada';

type Post = { id: string; text: string };
type Paging = { first?: number | null; after?: string | null; before?: string | null };
type Room = { room: { name: string; posts: { edges: { cursor: string; node: Post }[] } } | null };

declare const db: Client;
declare const Send: TadaDocumentNode<{ id: string }, { text: string }>;
declare const Count: TypedDocumentNode<{ count: number }, Record<string, never>>;
declare const Paged: TadaDocumentNode<Room, { id: string } & Paging>;
declare const All: TypedDocumentNode<Room, Paging>;

export function useTypes() {
  useLive(db, Count).data satisfies { count: number } | undefined;
  useLiveList(db, Paged, { id: '' }).nodes[0]?.text satisfies string | undefined;
  useLiveList(db, All).nodes[0]?.text satisfies string | undefined;
  db.liveList(Paged, { id: '' }).get().nodes[0]?.text satisfies string | undefined;
  // @ts-expect-error: a variable is missing
  useLiveList(db, Paged);
  // @ts-expect-error: the list sets it
  useLiveList(db, Paged, { id: '', first: 1 });
  // @ts-expect-error: the result has another type
  useLive(db, Count, {}, { initial: { count: '' } });

  db.request(
    Send,
    { text: '' },
    {
      optimistic: [
        [Paged, { id: '' }, nodes => [{ id: 'pending', text: nodes[0]?.text ?? '' }, ...nodes]],
        [Count, {}, ({ count }) => ({ count: count + 1 })],
        [Paged, nodes => nodes.filter(node => node.text)],
      ],
    },
  ) satisfies Promise<{ id: string }>;
  // @ts-expect-error: the result has another type
  db.request(Send, { text: '' }, { optimistic: [[Count, () => ({ count: '' })]] });
  // @ts-expect-error: the node lacks a field
  db.request(Send, { text: '' }, { optimistic: [[Paged, { id: '' }, nodes => [{ id: '' }, ...nodes]]] });
  // @ts-expect-error: the variable has another type
  db.request(Send, { text: '' }, { optimistic: [[Paged, { id: 1 }, nodes => nodes]] });

  const send = db.write('send', Send, ({ text }, { id, change }) => {
    change(Paged, { id: '' }, nodes => [{ id, text }, ...nodes]);
    change(Count, ({ count }) => ({ count: count + 1 }));
    // @ts-expect-error: the node lacks a field
    change(Paged, nodes => [{ id }, ...nodes]);
  });
  send({ text: '' }).then(write => write.result()) satisfies Promise<{ id: string }>;
  // @ts-expect-error: a variable is missing
  send({});
}

/** A sign-out can be the handler of an event, whose members are none of its options. */
export const signOutOnClick = (db: Client): ((event: MouseEvent) => void) => db.auth.signOut;
