import { test } from 'node:test';
import { check } from './laws/law.js';
import { LAWS, startSetting } from './laws/suite.js';

const setting = await startSetting();
for (const law of LAWS) test(`law: ${law.name}`, () => check(law, setting));
