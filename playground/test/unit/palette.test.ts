//! What the palette shows of the manual's many headings.

import { expect, test } from 'vitest';
import { matching } from '../../src/search';

const act = () => {};
const all = [
  { name: 'Rest periods', isMinor: true, act },
  { name: 'REST', isMinor: true, act },
  { name: 'Download the OpenAPI document', keywords: 'rest', act },
];
const names = (text: string) => matching(all, text).map(command => command.name);

test('a minor entry comes after the others, and only for beginnings of its words', () => {
  expect(names('rest')).toEqual(['Download the OpenAPI document', 'REST', 'Rest periods']);
  expect(names('')).toEqual(['Download the OpenAPI document']);
  expect(names('eriods')).toEqual([]);
});
