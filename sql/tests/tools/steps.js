// What the flows of the Node tools share: named steps, the tools' commands, and GraphQL. run.sh sets the URLs.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";

export const url = process.env.DATABASE_URL;

/** Runs one step of a flow. An error ends the flow. */
export async function step(name, body) {
  console.log(`  ${name}`);
  await body();
}

function spawn(program, args, env) {
  const options = { encoding: "utf8", env: { ...process.env, NO_COLOR: "1", ...env } };
  const { status, stdout, stderr } = spawnSync(`node_modules/.bin/${program}`, args, options);
  return { status, output: stdout + stderr };
}

/** Returns what a tool's command prints. It must succeed. */
export function command(program, args, env) {
  const { status, output } = spawn(program, args, env);
  assert.equal(status, 0, output);
  return output;
}

/** Returns what a tool's command prints. It must fail. */
export function failingCommand(program, args, env) {
  const { status, output } = spawn(program, args, env);
  assert.notEqual(status, 0, output);
  return output;
}

/** The last step of a flow. PostgreSQL has no counterpart of it. */
export async function answersInGraphql(query, data) {
  if (process.env.GRAPHQL_URL === "") return;
  await step("the tables answer in GraphQL", async () => {
    const request = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify({ query }) };
    const response = await fetch(process.env.GRAPHQL_URL, request);
    const answer = await response.json();
    assert.deepEqual([answer.errors, answer.data], [undefined, data]);
  });
}
