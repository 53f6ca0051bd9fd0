// Applies a project's schema to a test's database with the binary, which reads and bundles its migrations.

import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { commandOf, findRoot, SCHEMA, type ServerOptions, type TestServer } from './test-server.js';

/** Applies the schema that the migration `before` starts from, or else all pending migrations and the schema. */
export async function applyProject(server: TestServer, database: string, options: ServerOptions, before?: string) {
  const root = resolve(options.root ?? (options.schema ? '.' : findRoot()));
  const [binary] = commandOf(root, options);
  const schema = options.schema ?? SCHEMA;
  const modules = ['js', 'ts'].map(extension => join(dirname(schema), `functions.${extension}`));
  const functions = options.functions ?? modules.find(path => existsSync(resolve(root, path)));

  const words = ['schema', 'apply', schema, '--force', `--url=${server.description.url}`, `--database=${database}`];
  if (before !== undefined) words.push(`--before=${before}`);
  else if (functions !== undefined) words.push(`--functions=${functions}`);
  const env = { ...process.env, VIVARIUM_KEY: server.description.key, VIVARIUM_KEY_FILE: undefined };

  await promisify(execFile)(binary, words, { cwd: root, env }).catch(cause => {
    throw new Error(cause.stderr?.trim() || `Cannot run ${binary} in ${root}.`, { cause });
  });
}
