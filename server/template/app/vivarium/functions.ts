// The code that runs in the database. `npm run dev` applies this file whenever you save it.

import type { Functions } from './functions.d';

/** Deleted tasks count too, until addTask needs the room of the oldest. */
const TASKS_MAX = 100;

/** A function is one transaction, so two calls at once cannot exceed the limit. */
export const addTask: Functions['addTask'] = async (task, tx) => {
  const key = task.key ?? crypto.randomUUID();
  // tx.admin obeys no rules. tx.run obeys the caller's, so it reaches only the caller's tasks.
  const taken = await tx.admin('query ($key: UUID!) { task(by: { key: $key }) { id } }', { key });
  if (taken.task) return tx.fail('KEY_TAKEN', 'Another task has this key. Choose a new one.');

  const { tasks } = await tx.run('{ tasks { totalCount } }');
  if (tasks.totalCount >= TASKS_MAX) {
    const { deleted } = await tx.run(
      '{ deleted: tasks(where: { deletedAt: { isNull: false } }, orderBy: { deletedAt: ASC }, first: 1) { nodes { id } } }',
    );
    const [oldest] = deleted.nodes;
    if (!oldest) return tx.fail('TOO_MANY', `You have ${TASKS_MAX} tasks. Delete one first.`);
    await tx.run('mutation ($id: ID!) { deleteTask(by: { id: $id }) { __typename } }', { id: oldest.id });
  }

  const { createTask } = await tx.admin(
    `mutation ($key: UUID!, $text: String!, $owner: ID!) {
      createTask(data: { key: $key, text: $text, owner: { connect: { id: $owner } } }) { task { id } }
    }`,
    { key, text: task.text.trim(), owner: tx.user?.id ?? '' },
  );
  return createTask.task.id;
};

/** Emails the code that signs a user in. Under `npm run dev` the terminal shows the code. */
export const sendMail: Functions['sendMail'] = ({ to, kind, code, token }, tx) => {
  if (kind !== 'SIGN_IN' || !tx.env.MAIL_FROM) return;
  const text = `Your code is ${code}. You can also sign in here: ${tx.env.SITE}/sign-in#${token}`;
  tx.send('mail', { json: { from: tx.env.MAIL_FROM, to, subject: 'Your code to sign in', text } });
};
