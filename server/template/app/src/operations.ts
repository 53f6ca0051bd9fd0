// The list of tasks, and the writes that change it. The list follows every write, from any tab or device.
// Each write is stored on the device first, and says how the list changes until the server's result includes it.

import type { ResultOf } from '@vivarium-db/client';
import { graphql } from '../vivarium/graphql';
import { db } from './db';

export const List = graphql(`
  subscription { tasks(orderBy: { createdAt: DESC }, first: 100) { nodes { key text done deletedAt } } }
`);

type List = ResultOf<typeof List>;
export type Task = List['tasks']['nodes'][number];

// The page chooses a task's key, so it can change a task that the server does not have yet.
const Add = graphql('mutation ($key: UUID!, $text: String!) { addTask(key: $key, text: $text) { id } }');
const SetText = graphql(`
  mutation ($key: UUID!, $text: String!) { updateTask(by: { key: $key }, data: { text: $text }) { task { id } } }
`);
const SetDone = graphql(`
  mutation ($key: UUID!, $done: Boolean!) { updateTask(by: { key: $key }, data: { done: $done }) { task { id } } }
`);
// Unlike updateTask, updateTasks succeeds if the task is already gone.
const Delete = graphql(`
  mutation ($key: UUID!, $deletedAt: DateTime!) {
    updateTasks(where: { key: { eq: $key } }, data: { deletedAt: $deletedAt }) { affectedCount }
  }
`);
const Restore = graphql(`
  mutation ($key: UUID!) { updateTask(by: { key: $key }, data: { deletedAt: null }) { task { id } } }
`);

export const addTask = db.write('addTask', Add, ({ key, text }, { change }) => {
  change(List, ({ tasks }) => ({ tasks: { nodes: [{ key, text, done: false, deletedAt: null }, ...tasks.nodes] } }));
});
export const setText = db.write('setText', SetText, ({ key, text }, { change }) => {
  change(List, patch(key, { text }));
});
export const setDone = db.write('setDone', SetDone, ({ key, done }, { change }) => {
  change(List, patch(key, { done }));
});
export const deleteTask = db.write('deleteTask', Delete, ({ key, deletedAt }, { change }) => {
  change(List, patch(key, { deletedAt }));
});
export const restoreTask = db.write('restoreTask', Restore, ({ key }, { change }) => {
  change(List, patch(key, { deletedAt: null }));
});

function patch(key: string, fields: Partial<Task>) {
  return ({ tasks }: List) => ({
    tasks: { nodes: tasks.nodes.map(task => (task.key === key ? { ...task, ...fields } : task)) },
  });
}
