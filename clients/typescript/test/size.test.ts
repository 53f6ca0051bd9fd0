import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { build } from 'esbuild';

const BYTES_MAX = 12_000;

test('the package has no dependency, and both entries are under 12 kB, minified and gzipped', async t => {
  assert.equal(JSON.parse(readFileSync('package.json', 'utf8')).dependencies, undefined);
  const contents = "export * from '@vivarium-db/client'; export * from '@vivarium-db/client/react';";
  const { outputFiles, metafile } = await build({
    stdin: { contents, resolveDir: '.' },
    external: ['react'],
    bundle: true,
    minify: true,
    format: 'esm',
    metafile: true,
    write: false,
  });
  assert.deepEqual(
    Object.keys(metafile.inputs).filter(path => !path.startsWith('dist/')),
    ['<stdin>'],
  );
  const bytes = gzipSync(outputFiles[0]?.contents ?? assert.fail(), { level: 9 }).length;
  t.diagnostic(`${bytes} bytes`);
  assert.ok(bytes < BYTES_MAX, `${bytes} bytes`);
});
