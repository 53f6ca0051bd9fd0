//! The random walk of `walk.mjs`. `SEED` repeats one walk.

import { test } from 'node:test';
import { browser } from './browser.mjs';
import { ALL_STEPS, SCHEMA_STEPS, walk } from './walk.mjs';

const SEEDS = process.env.SEED ? [Number(process.env.SEED)] : [2, 5, 8];

for (const seed of SEEDS) {
  test(`long: the Schema page loses nothing and shows what is live, seed ${seed}`, async () => {
    await walk(await browser(), { seed, steps: SCHEMA_STEPS, length: 30 });
  });

  test(`long: the grid and the Schema page together do so too, seed ${seed}`, async () => {
    await walk(await browser(), { seed, steps: ALL_STEPS, length: 40 });
  });
}
