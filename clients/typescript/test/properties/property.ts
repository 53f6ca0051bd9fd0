// What the laws share. A law is a seeded property test with a planted bug, and a failure names its seed.

import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { type Client, connect } from '@vivarium-db/client';
import { type ClientPackage, type Edit, NO_BACKOFF, NO_PATIENCE, patchedPackage } from '../patched.js';
import type { ScriptedProxy } from './scripted-proxy.js';

/** A planted bug must fail one of this many seeds. The run stops at the first failure. */
const SEEDS_TO_KILL = 200;

export class Random {
  private drawn = 0;

  constructor(private readonly seed: number) {}

  /** An integer from 0 to `bound - 1`. */
  below(bound: number): number {
    return (
      createHash('sha256')
        .update(`${this.seed}/${this.drawn++}`)
        .digest()
        .readUInt32BE() % bound
    );
  }

  percent(chance: number): boolean {
    return this.below(100) < chance;
  }

  pick<T>(choices: readonly T[]): T {
    return choices[this.below(choices.length)] as T;
  }

  list<T>(length: number, draw: (index: number) => T): T[] {
    return Array.from({ length }, (_, index) => draw(index));
  }
}

export interface Context {
  random: Random;
  /** The package under test. */
  client: ClientPackage;
  proxy: ScriptedProxy;
  /** A new database, and its admin. */
  database(schema: string): Promise<Database>;
}

export interface Database {
  admin: Client;
  key(name: string, role: string): Promise<string>;
  /** Runs an operation of the control plane, and returns its data or null. */
  control<Data>(query: string, variables?: object): Promise<Data | null>;
}

export interface PlantedBug {
  name: string;
  edit: Edit;
  failure: RegExp;
}

export interface Law {
  name: string;
  quickSeeds: number;
  casesPerSeed: number;
  /** Is put at the start of each module of the package. */
  prelude?: string;
  plantedBugs: PlantedBug[];
  /** Checks `casesPerSeed` cases. */
  run(context: Context): Promise<void>;
}

export interface Setting {
  origin: string;
  rootKey: string;
  proxy: ScriptedProxy;
}

/** `VIVARIUM_LAW_CASES` is the number of cases, and `VIVARIUM_LAW_SEED` the first seed. */
export async function check(law: Law, setting: Setting): Promise<void> {
  const { VIVARIUM_LAW_SEED: first, VIVARIUM_LAW_CASES: cases } = process.env;
  const count = cases ? Math.ceil(Number(cases) / law.casesPerSeed) : law.quickSeeds;
  assert.ok(count > 0 && Number.isInteger(Number(first || 1)), 'the variables of laws must be numbers');
  await runSeeds(law, setting, await patchedPackage([NO_BACKOFF, NO_PATIENCE], law.prelude), Number(first || 1), count);
}

export async function checkKilled(law: Law, bug: PlantedBug, setting: Setting): Promise<void> {
  const client = await patchedPackage([NO_BACKOFF, NO_PATIENCE, bug.edit], law.prelude);
  await assert.rejects(runSeeds(law, setting, client, 1, SEEDS_TO_KILL), bug.failure);
}

async function runSeeds(law: Law, setting: Setting, client: ClientPackage, first: number, count: number) {
  const root = databaseAt(setting.origin, setting.rootKey);
  for (let seed = first; seed < first + count; seed++) {
    await root.control('mutation { createDatabase(name: "law") { name } }');
    const database = async (sdl: string) => {
      const created = databaseAt(`${setting.origin}/db/law`, setting.rootKey);
      const applied = await created.control('mutation ($sdl: String!) { applySchema(sdl: $sdl) { __typename } }', {
        sdl,
      });
      assert.deepEqual(applied, { applySchema: { __typename: 'AppliedSchema' } }, sdl);
      return created;
    };
    try {
      await law.run({ random: new Random(seed), client, proxy: setting.proxy, database });
    } catch (cause) {
      throw new Error(`VIVARIUM_LAW_SEED=${seed}: ${cause}`, { cause });
    } finally {
      assert.ok(
        await root.control('mutation { dropDatabase(name: "law") { name } purgeDatabase(name: "law") { name } }'),
      );
    }
  }
}

function databaseAt(url: string, token: string): Database {
  const admin = connect({ url, token });
  const control = async <Data>(query: string, variables?: object): Promise<Data | null> => {
    const init = { method: 'POST', headers: { 'content-type': 'application/json' } };
    const response = await admin.fetch(`${url}/admin/graphql`, { ...init, body: JSON.stringify({ query, variables }) });
    return (await response.json()).data;
  };
  const key = async (name: string, role: string) => {
    const created = await control<{ createKey: { token: string } }>(CREATE_KEY, { name, role });
    return created?.createKey.token ?? assert.fail('no key');
  };
  return { admin, key, control };
}

export const CREATE_KEY =
  'mutation ($name: String!, $role: String!) { createKey(name: $name, roles: [$role]) { token } }';
