import { test } from 'node:test';
import { check } from './properties/property.js';
import { LAWS, startSetting } from './properties/suite.js';

const setting = await startSetting();
for (const law of LAWS) test(`property: ${law.name}`, () => check(law, setting));
