//! Which keys write into a cell.

import { expect, test } from 'vitest';
import { isCharacter } from '../../src/pages/data/keys';

test.each([
  [true, { key: 'a', code: 'KeyA' }],
  [true, { key: '𐐀', code: 'KeyA' }],
  [true, { key: 'Dead', code: 'Equal' }],
  [true, { key: '@', code: 'KeyQ', ctrlKey: true, altKey: true }],
  [true, { key: '@', code: 'KeyL', altKey: true }],
  [false, { key: 'd', code: 'KeyD', altKey: true }],
  [false, { key: 'c', code: 'KeyC', ctrlKey: true }],
  [false, { key: 'c', code: 'KeyC', metaKey: true }],
  [false, { key: ' ', code: 'Space' }],
  [false, { key: 'Tab', code: 'Tab' }],
])('it is %s that %o writes a character', (expected, event) => {
  expect(isCharacter({ altKey: false, ...event } as KeyboardEvent)).toBe(expected);
});
