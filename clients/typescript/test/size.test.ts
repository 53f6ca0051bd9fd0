import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { build, type Plugin } from 'esbuild';

const BYTES_MAX = 13_000;
/** Of a part that is loaded on demand, without what the entries have. */
const PART_BYTES_MAX = 2_500;
/** Of the part that only the option `offline` loads. */
const DEVICE_BYTES_MAX = 7_800;

/** Bundles `contents` without the files in `loaded`. Returns its size, its files, and those that it loads on demand. */
async function bundle(contents: string, loaded: string[] = []) {
  const parts = new Set<string>();
  const leaveOut: Plugin = {
    name: 'leave-out',
    setup: ({ onResolve }) =>
      onResolve({ filter: /^\.\// }, ({ kind, path }) => {
        const file = `dist/${path.slice(2)}`;
        if (kind === 'dynamic-import') parts.add(file);
        return kind === 'dynamic-import' || loaded.includes(file) ? { external: true } : undefined;
      }),
  };
  const { outputFiles, metafile } = await build({
    stdin: { contents, resolveDir: '.' },
    external: ['react'],
    plugins: [leaveOut],
    bundle: true,
    minify: true,
    format: 'esm',
    metafile: true,
    write: false,
  });
  const files = Object.keys(metafile.inputs);
  assert.deepEqual(
    files.filter(path => !path.startsWith('dist/')),
    ['<stdin>'],
  );
  return { bytes: gzipSync(outputFiles[0]?.contents ?? assert.fail(), { level: 9 }).length, files, parts };
}

test('the package has no dependency, and both entries are under 13 kB, minified and gzipped', async t => {
  assert.equal(JSON.parse(readFileSync('package.json', 'utf8')).dependencies, undefined);
  const entries = await bundle("export * from '@vivarium-db/client'; export * from '@vivarium-db/client/react';");
  t.diagnostic(`${entries.bytes} bytes`);
  assert.ok(entries.bytes < BYTES_MAX, `${entries.bytes} bytes`);
  // The loop also visits the parts that it adds.
  for (const part of entries.parts) {
    const { bytes, parts } = await bundle(`export * from './${part}';`, entries.files);
    for (const further of parts) entries.parts.add(further);
    t.diagnostic(`${part}: ${bytes} bytes`);
    assert.ok(bytes < (part === 'dist/device.js' ? DEVICE_BYTES_MAX : PART_BYTES_MAX), `${part}: ${bytes} bytes`);
  }
});
