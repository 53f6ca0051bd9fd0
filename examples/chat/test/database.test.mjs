// The chat's database under `vivarium dev`: its generated files, its rules and its functions.

import assert from 'node:assert/strict';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { startModel } from '../../services.mjs';
import { until } from '../../test/deployment.mjs';
import { emailOf, Project, TEMPLATE } from './project.mjs';

const SCHEMA = 'vivarium/schema.graphql';
const GENERATED = ['vivarium/api.graphql', 'vivarium/graphql.ts'];

const beat = id => `mutation { createPresence(data: { user: { connect: { id: "${id}" } } }) { presence { id } } }`;
const jpeg = bytes =>
  `{ name: "a", type: "image/jpeg", base64: "${Buffer.alloc(bytes, 'ffd8ff', 'hex').toString('base64')}" }`;
const setPicture = bytes =>
  `mutation { updateUser(by: { id: "$user.id" }, data: { picture: ${jpeg(bytes)} }) { user { id } } }`;

/** A team of Bob with one attachment, and a member. */
async function teamOf(project, bob, member) {
  const ask = async query => (await project.post('/graphql', { query }, bob.token)).data;
  const { id } = (await ask('mutation { createTeam(data: { name: "Ferns" }) { team { id } } }')).createTeam.team;
  const team = `team: { connect: { id: "${id}" } }`;
  await ask(`mutation { createAttachment(data: { ${team}, file: ${jpeg(3)} }) { __typename } }`);
  await ask(addMember(id, member));
  return id;
}
const addMember = (team, { user }) => `mutation {
  createMember(data: { team: { connect: { id: "${team}" } }, user: { connect: { id: "${user.id}" } } }) { __typename }
}`;

/** For each rule: an operation of Ada or of a visitor, what must come of it, and an edit of the schema that breaks it. */
const rulesFor = (ada, bob, eve, team) => [
  {
    name: "no user reads another's address",
    caller: ada,
    query: '{ users { nodes { email } } }',
    outcome: { users: { nodes: [{ email: null }, { email: emailOf('Ada') }, { email: null }, { email: null }] } },
    bug: ['@unique @access(to: [READ], where: { _is: "me" })', '@unique @access(to: [READ], role: "user")'],
  },
  {
    name: 'no user renames another',
    caller: ada,
    query: `mutation { updateUser(by: { id: "${bob.user.id}" }, data: { name: "Bob" }) { user { id } } }`,
    outcome: 'FORBIDDEN',
    bug: ['[CREATE, UPDATE], where: { _is: "me" }', '[CREATE, UPDATE], role: "user"'],
  },
  {
    name: 'no user shows another as online',
    caller: ada,
    query: beat(bob.user.id),
    outcome: 'FORBIDDEN',
    bug: ['where: { user: { _is: "me" } }', 'role: "user"'],
  },
  {
    name: 'a picture has a limit',
    caller: ada,
    query: setPicture(100_001),
    outcome: 'CHECK_VIOLATION',
    bug: ['lte: 100000 ', 'lte: 100001 '],
  },
  {
    name: 'no outsider reads the attachments of a team',
    caller: ada,
    query: '{ attachments { totalCount } }',
    outcome: { attachments: { totalCount: 0 } },
    bug: ['[READ, CREATE, DELETE], where: { team: { _is: "joined" } }', '[READ, CREATE, DELETE], role: "user"'],
  },
  {
    name: 'only the owner adds a member',
    caller: eve,
    query: addMember(team, ada),
    outcome: 'FORBIDDEN',
    bug: ['{ team: { _is: "owned" } }', '{ team: { _is: "joined" } }'],
  },
  {
    name: 'a visitor reads no channel',
    query: '{ channels { totalCount } }',
    outcome: 'GRAPHQL_VALIDATION_FAILED',
    bug: ['[READ, CREATE], role: "user"', '[READ, CREATE], role: "public"'],
  },
  {
    name: 'no user chooses the author of a message',
    caller: ada,
    query: `mutation { createMessage(data: {
      text: "forged", channel: { connect: { name: "general" } }, author: { connect: { id: "${bob.user.id}" } }
    }) { message { id } } }`,
    outcome: 'GRAPHQL_VALIDATION_FAILED',
    bug: ['@default(value: "$user.id") @readOnly', '@default(value: "$user.id")'],
  },
  {
    name: 'no user answers for Gecko',
    caller: ada,
    query: `mutation { createMessage(data: {
      text: "hello", channel: { connect: { name: "general" } }, answer: "forged"
    }) { message { id } } }`,
    outcome: 'GRAPHQL_VALIDATION_FAILED',
    bug: ['answer: String @access(to: [READ])', 'answer: String'],
  },
];

async function check(project, { caller, query, outcome }) {
  const { data, errors } = await project.post('/graphql', { query }, caller?.token);
  assert.deepEqual(errors?.[0].extensions.code ?? data, outcome);
}

async function answers(t, project, dev, { token }) {
  const send = `mutation ($text: String!) {
    createMessage(data: { channel: { connect: { name: "random" } }, text: $text }) { message { id } }
  }`;
  const read = async id =>
    (await project.post('/graphql', { query: `{ message(by: { id: "${id}" }) { answerStatus answer } }` }, token)).data
      .message;
  const write = async text =>
    (await project.post('/graphql', { query: send, variables: { text } }, token)).data.createMessage.message.id;
  const answered = id =>
    until('an answer', async () => {
      const { answerStatus, answer } = await read(id);
      return answerStatus !== 'PENDING' && `${answerStatus} ${answer}`;
    });
  assert.equal(await answered(await write('I am ada@gecko.example')), 'null null');
  assert.match(await answered(await write('@gecko Hello?')), /^FAILED .* vivarium\/config\.toml/);

  let release;
  const held = new Promise(resolve => {
    release = resolve;
  });
  const replies = [held, 404, 503];
  const model = await startModel({ reply: () => replies.shift() });
  t.after(model.stop);
  project.edit('vivarium/functions.js', 'attempts: 2', 'attempts: 1');
  const config = project.read('vivarium/config.toml');
  project.write(
    'vivarium/config.toml',
    config.replace('# MODEL', 'MODEL').replace('http://127.0.0.1:11434', model.url),
  );
  await dev.prints(/(The server has restarted)/);
  const id = await write('What do you eat, @Gecko?');
  assert.equal((await read(id)).answerStatus, 'PENDING');
  release('Crickets.');
  assert.equal(await answered(id), 'DONE Crickets.');

  for (const text of ['@gecko is refused', '@gecko is given up']) {
    assert.equal(await answered(await write(text)), 'FAILED My language model has not answered. Ask me again later.');
  }
  assert.deepEqual(model.requests[1].messages.slice(-3), [
    { role: 'user', content: 'Ada: What do you eat, @Gecko?' },
    { role: 'assistant', content: 'Crickets.' },
    { role: 'user', content: 'Ada: @gecko is refused' },
  ]);
}

test('vivarium dev', async t => {
  const project = new Project(t);
  for (const name of GENERATED) rmSync(project.path(name));
  const dev = await project.serve('vivarium', 'dev');
  const ada = await project.signUp('Ada');
  const [bob, eve] = [await project.signUp('Bob'), await project.signUp('Eve')];
  const rules = rulesFor(ada, bob, eve, await teamOf(project, bob, eve));

  await t.test('the committed generated files are current', () => {
    for (const name of GENERATED) {
      const advice = `${name} is outdated: run "vivarium dev -- true" in examples/chat`;
      assert.ok(project.read(name) === readFileSync(join(TEMPLATE, name), 'utf8'), advice);
    }
  });
  for (const rule of rules) await t.test(rule.name, () => check(project, rule));
  await t.test('Gecko asks for a model, and then answers with it', () => answers(t, project, dev, ada));
  if (process.env.LONG_TESTS) {
    for (const rule of rules) {
      await t.test(`planted bug: ${rule.name}`, async () => {
        project.edit(SCHEMA, ...rule.bug);
        await project.run('vivarium', 'schema', 'apply', 'vivarium/');
        await assert.rejects(check(project, rule), assert.AssertionError);
      });
    }
  }
});
