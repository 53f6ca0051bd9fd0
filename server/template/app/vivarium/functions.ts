// The code that runs in the database. `npm run dev` applies this file whenever you save it.

import type { Functions } from './functions.d';

const TASKS_MAX = 100;

/** A function is one transaction, so two calls at once cannot exceed the limit. */
export const addTask: Functions['addTask'] = async ({ text }, tx) => {
  // tx.run obeys the caller's rules, so it counts only the caller's tasks. tx.admin obeys none.
  const { tasks } = await tx.run('{ tasks { totalCount } }');
  if (tasks.totalCount >= TASKS_MAX) return tx.fail('TOO_MANY', `You have ${TASKS_MAX} tasks. Delete one first.`);
  const { createTask } = await tx.admin(
    `mutation ($text: String!, $owner: ID!) {
      createTask(data: { text: $text, owner: { connect: { id: $owner } } }) { task { id } }
    }`,
    { text: text.trim(), owner: tx.user?.id ?? '' },
  );
  return createTask.task.id;
};

/** Mails the code that signs a user in. Under `npm run dev` the terminal shows the code. */
export const sendMail: Functions['sendMail'] = ({ to, kind, code, token }, tx) => {
  if (kind !== 'SIGN_IN' || !tx.env.MAIL_FROM) return;
  const text = `Your code is ${code}. You can also sign in here: ${tx.env.SITE}/sign-in#${token}`;
  tx.send('mail', { json: { from: tx.env.MAIL_FROM, to, subject: 'Your code to sign in', text } });
};
