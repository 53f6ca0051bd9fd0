// `make mutants` runs this file, and `npm test` does not.

import { test } from 'node:test';
import { checkKilled } from './properties/property.js';
import { LAWS, startSetting } from './properties/suite.js';

const setting = await startSetting();
for (const law of LAWS) {
  for (const bug of law.plantedBugs)
    test(`the planted bug is killed: ${bug.name}`, () => checkKilled(law, bug, setting));
}
