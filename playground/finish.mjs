//! After the build: the licences that Vite leaves out, a record of what it was built from, and the budget, above which it fails.

import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';

/** The chunks that the first page loads until its editor and Docs are ready. A browser test counts the same on the wire. */
const FIRST_LOAD = ['Query', 'Builder'];
/** Gzipped scripts and styles: of the first load, and of what the first paint waits for. */
const FIRST_LOAD_BYTES = 350_000;
const FIRST_PAINT_BYTES = 60_000;

/** Vite lists the packages of imported scripts: not fonts, nor the helpers that it and its bundler add to the page. */
const UNLISTED = {
  '@fontsource-variable/ibm-plex-sans': ['LICENSE'],
  '@fontsource/ibm-plex-mono': ['LICENSE'],
  rolldown: ['LICENSE', 'THIRD-PARTY-LICENSE'],
  vite: ['LICENSE.md'],
};

const dist = process.argv[2] ?? 'dist';
const size = file => gzipSync(readFileSync(join(dist, file)), { level: 9 }).length;

function addLicences() {
  const file = join(dist, 'LICENSES.md');
  let text = readFileSync(file, 'utf8').trimEnd();
  for (const [name, files] of Object.entries(UNLISTED)) {
    if (text.includes(`## ${name} - `)) continue;
    const folder = join('node_modules', name);
    const { version, license } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
    const terms = files.map(one => readFileSync(join(folder, one), 'utf8').trim()).join('\n\n');
    // Vite's file goes on with the dependencies of the tool, which are not in the page.
    const [own] = terms.split('\n\n# Licenses of bundled dependencies');
    text += `\n\n## ${name} - ${version} (${license})\n\n${own}`;
  }
  writeFileSync(file, `${text}\n`);
}

function inputs(folder) {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter(entry => entry.isFile())
    .map(entry => join(entry.parentPath, entry.name))
    .sort();
}

function writeRecord() {
  const hash = createHash('sha256');
  const files = [
    'index.html',
    'package-lock.json',
    'tsconfig.json',
    'vite.config.ts',
    ...inputs('public'),
    ...inputs('src'),
  ];
  for (const file of files.filter(existsSync)) hash.update(file).update('\0').update(readFileSync(file)).update('\0');
  const version = name => JSON.parse(readFileSync(join('node_modules', name, 'package.json'), 'utf8')).version;
  const record = { inputs: hash.digest('hex'), vite: version('vite'), rolldown: version('rolldown') };
  writeFileSync(join(dist, 'BUILD.json'), `${JSON.stringify(record, null, 2)}\n`);
}

/** The scripts and styles that `sources` need before they run, by Vite's manifest. */
function filesOf(manifest, sources) {
  const chunks = new Set(sources);
  for (const source of chunks) {
    if (!manifest[source]) throw new Error(`${source} is no chunk of the build: update FIRST_LOAD.`);
    for (const imported of manifest[source].imports ?? []) chunks.add(imported);
  }
  return new Set([...chunks].flatMap(source => [manifest[source].file, ...(manifest[source].css ?? [])]));
}

function checkBudget() {
  const manifest = JSON.parse(readFileSync(join(dist, '.vite', 'manifest.json'), 'utf8'));
  // The server embeds every file of the folder.
  rmSync(join(dist, '.vite'), { recursive: true });
  const total = sources => [...filesOf(manifest, sources)].reduce((sum, file) => sum + size(file), 0);
  const named = name => Object.keys(manifest).find(source => manifest[source].name === name) ?? name;
  const paint = total(['index.html']);
  const load = total(['index.html', ...FIRST_LOAD.map(named)]);
  const all = total(Object.keys(manifest).filter(source => manifest[source].file.endsWith('.js')));
  console.log(
    `gzip: first load ${load} bytes of ${FIRST_LOAD_BYTES}, first paint ${paint} of ${FIRST_PAINT_BYTES}, all ${all}`,
  );
  if (load > FIRST_LOAD_BYTES || paint > FIRST_PAINT_BYTES) {
    console.error('The page is over its budget. Import less, or load it later.');
    process.exit(1);
  }
}

addLicences();
writeRecord();
checkBudget();
