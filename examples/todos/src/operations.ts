//! The app's GraphQL operations. None names the user: the rules in schema.graphql filter reads and set the owner.

import { gql } from 'urql';

export interface Todo {
  id: string;
  text: string;
  done: boolean;
}

interface Page {
  nodes: Todo[];
  pageInfo: { hasNextPage: boolean; endCursor: string | null };
}

export const ME = gql<{ users: { nodes: { email: string }[] } }>`
  query Me {
    users(first: 1) { nodes { email } }
  }
`;

/** A live query: the server sends the page again whenever a commit changes it. */
export const LIST = gql<{ todos: Page }, { after: string | null }>`
  subscription List($after: String) {
    todos(first: 50, after: $after, orderBy: [{ createdAt: DESC }]) {
      nodes { id text done }
      pageInfo { hasNextPage endCursor }
    }
  }
`;

export const ADD = gql<unknown, Pick<Todo, 'text'>>`
  mutation Add($text: String!) {
    createTodo(data: { text: $text }) { todo { id } }
  }
`;

export const TICK = gql<unknown, Pick<Todo, 'id' | 'done'>>`
  mutation Tick($id: ID!, $done: Boolean!) {
    updateTodo(by: { id: $id }, data: { done: $done }) { todo { id } }
  }
`;

export const DELETE = gql<unknown, Pick<Todo, 'id'>>`
  mutation Delete($id: ID!) {
    deleteTodo(by: { id: $id }) { todo { id } }
  }
`;
