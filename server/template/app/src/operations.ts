// The app's GraphQL operations. They need no client, so the tests import them too.

import type { ResultOf } from '@vivarium-db/client';
import { graphql } from '../vivarium/graphql';

/** A subscription follows every write, from any tab or device. */
export const List = graphql(`
  subscription { tasks(orderBy: { createdAt: DESC }, first: 100) { nodes { key text done deletedAt } } }
`);

export type Task = ResultOf<typeof List>['tasks']['nodes'][number];

// The page chooses a task's key, so it can change a task that the server does not have yet.
export const Add = graphql('mutation ($key: UUID!, $text: String!) { addTask(key: $key, text: $text) { id } }');
// With `if`, an edit fails rather than overwrite a text that the user has not seen.
export const SetText = graphql(`
  mutation ($key: UUID!, $seen: String!, $text: String!) {
    updateTask(by: { key: $key }, if: { text: { in: [$seen, $text] } }, data: { text: $text }) { task { id } }
  }
`);
export const SetDone = graphql(`
  mutation ($key: UUID!, $done: Boolean!) { updateTask(by: { key: $key }, data: { done: $done }) { task { id } } }
`);
// Unlike updateTask, updateTasks succeeds if the task is already gone.
export const Delete = graphql(`
  mutation ($key: UUID!, $deletedAt: DateTime!) {
    updateTasks(where: { key: { eq: $key } }, data: { deletedAt: $deletedAt }) { affectedCount }
  }
`);
export const Restore = graphql(`
  mutation ($key: UUID!) { updateTask(by: { key: $key }, data: { deletedAt: null }) { task { id } } }
`);
