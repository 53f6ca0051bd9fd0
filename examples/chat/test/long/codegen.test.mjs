// The guide's codegen.yml in the chat's project.

import assert from 'node:assert/strict';
import { mkdirSync, readFileSync } from 'node:fs';
import { test } from 'node:test';
import { Project } from '../project.mjs';

const GUIDE = new URL('../../../../docs/guide/clients.md', import.meta.url);

test("graphql-codegen gets the app's API, in which a field that rules hide is nullable", async t => {
  const project = new Project(t, { parent: 'test/long', sources: ['vivarium'] });
  project.write('codegen.yml', /^```yaml\n(.*?)^```/ms.exec(readFileSync(GUIDE, 'utf8'))[1]);
  mkdirSync(project.path('src'));
  project.write(
    'src/people.ts',
    "import { graphql } from './gql';\ngraphql(`query People { users { nodes { email } } }`);",
  );
  await project.run('graphql-codegen');
  assert.match(project.read('src/gql/graphql.ts'), /type PeopleQuery = .* email\??: string \| null/);
});
