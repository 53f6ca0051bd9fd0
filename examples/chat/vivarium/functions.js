// Gecko answers the messages that mention it. This code runs in the database, so no page sees the model's key.

const PROMPT = 'You are Gecko, a member of a group chat. Answer the last message in a few sentences of plain text.';
const NO_MODEL = 'I have no language model yet. vivarium/config.toml says how to give me one.';
const NO_ANSWER = 'My language model has not answered. Ask me again later.';

/** Runs in the transaction that creates a message. The request leaves after its commit. */
export async function askModel(changes, tx) {
  for (const { id, after } of changes.filter(({ after }) => /(^|\s)@gecko\b/i.test(after.text))) {
    if (!tx.env.MODEL) {
      await setAnswer(tx, id, 'FAILED', NO_MODEL);
      continue;
    }
    const messages = [{ role: 'system', content: PROMPT }, ...(await conversation(tx, after))];
    tx.send('model', {
      path: '/chat/completions',
      json: { model: tx.env.MODEL, messages },
      attempts: 2,
      // biome-ignore lint/suspicious/noThenProperty: it names an export
      then: 'saveAnswer',
      onGiveUp: 'giveUp',
      context: { id },
    });
    await setAnswer(tx, id, 'PENDING', null);
  }
}

/** Gets the model's response, once. */
export function saveAnswer({ status, body, context }, tx) {
  const answer = status === 200 && contentOf(body);
  return answer ? setAnswer(tx, context.id, 'DONE', answer) : giveUp({ error: `${status} ${body}`, context }, tx);
}

/** Runs if no attempt has got a response. The reason is for `vivarium jobs log`, not for the chat. */
export function giveUp({ error, context }, tx) {
  console.error('The model has failed:', error);
  return setAnswer(tx, context.id, 'FAILED', NO_ANSWER);
}

/** The last messages of the channel up to this one, with their answers. */
async function conversation(tx, { channel, sentAt }) {
  const { messages } = await tx.admin(
    `query ($channel: ID!, $sentAt: DateTime!) {
      messages(where: { channel: { id: { eq: $channel } }, sentAt: { lte: $sentAt } }, orderBy: { sentAt: DESC }, first: 10) {
        nodes { text answer answerStatus author { name } }
      }
    }`,
    { channel: channel.id, sentAt },
  );
  return messages.nodes
    .toReversed()
    .flatMap(({ text, answer, answerStatus, author }) => [
      { role: 'user', content: `${author.name}: ${text}` },
      ...(answerStatus === 'DONE' ? [{ role: 'assistant', content: answer }] : []),
    ]);
}

function contentOf(body) {
  try {
    return JSON.parse(body).choices[0].message.content.slice(0, 2000).toWellFormed();
  } catch {
    return null;
  }
}

/** The message may have been deleted meanwhile, so it is found by a filter. */
function setAnswer(tx, id, answerStatus, answer) {
  return tx.admin(
    `mutation ($id: ID!, $answerStatus: AnswerStatus!, $answer: String) {
      updateMessages(where: { id: { eq: $id } }, data: { answerStatus: $answerStatus, answer: $answer }) { affectedCount }
    }`,
    { id, answerStatus, answer },
  );
}

const MAILS = {
  VERIFY: ['Confirm your address', 'Confirm it here:'],
  RESET: ['Choose a new password', 'You have an account already. Choose a new password here:'],
  SIGN_IN: ['Sign in to the chat', 'Or sign in here:'],
  NEW_EMAIL: ['Confirm your new address', 'Confirm it in a browser in which you are signed in:'],
  EMAIL_CHANGED: ['Your address has changed', 'Your account no longer has this address.'],
  PASSKEY_ADDED: ['Your account has a new passkey', 'If you did not add it, sign in and remove it.'],
  IDENTITY_ADDED: ['Your account has a new way to sign in', 'If you did not link it, sign in and remove it.'],
  USE_PROVIDER: ['Your account has no password', 'Sign in through your provider instead.'],
};

/** Words the mails of accounts. Under `npm run dev` the terminal shows their codes and tokens too. */
export function sendMail({ to, kind, token, code, provider }, tx) {
  if (!tx.env.MAIL_FROM) return;
  const [subject, words] = MAILS[kind];
  const lines = [code && `Your code is ${code}.`, words, provider && `The provider is ${provider}.`, token && `${tx.env.SITE}/mail#${kind}=${token}`];
  tx.send('mail', { json: { from: tx.env.MAIL_FROM, to, subject, text: lines.filter(Boolean).join('\n') } });
}
