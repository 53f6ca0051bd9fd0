//! A frame that names a source leads to its line in the bundle.

import { expect, test } from 'vitest';
import { placeInModule, withoutSourceMap } from '../../src/pages/functions/source-map';

const CODE = '// lib.ts\nconst a = 1;\n// app.ts\nfail(a);\n';
const MAP = { sources: ['lib.ts', 'app.ts'], mappings: ';AAgBA;;ACdA,KAAO' };
const BUNDLE = `${CODE}//# sourceMappingURL=data:application/json;base64,${btoa(JSON.stringify(MAP))}\n`;

test('a frame is found in the bundle, which is shown without its map', () => {
  expect(placeInModule(BUNDLE, { file: 'lib.ts', line: 17, column: 1 })).toEqual({ line: 2, column: 1 });
  expect(placeInModule(BUNDLE, { file: 'app.ts', line: 3, column: 8 })).toEqual({ line: 4, column: 6 });
  expect(withoutSourceMap(BUNDLE)).toBe(CODE);
});

test('without a map a frame keeps its place', () => {
  expect(placeInModule(CODE, { file: 'app.js', line: 3, column: 8 })).toEqual({ line: 3, column: 8 });
});
