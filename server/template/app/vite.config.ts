import { createHash } from 'node:crypto';
import react from '@vitejs/plugin-react';
import { defineConfig, type Plugin } from 'vite';

const WORKER = 'service-worker.js';

/** Builds src/service-worker.ts, and tells it the other files of the build. */
const serviceWorker: Plugin = {
  name: 'service-worker',
  apply: 'build',
  enforce: 'post',
  buildStart() {
    this.emitFile({ type: 'chunk', id: 'src/service-worker.ts', fileName: WORKER });
  },
  generateBundle(_, { [WORKER]: worker, 'index.html': page, ...assets }) {
    if (worker?.type !== 'chunk' || page?.type !== 'asset') return this.error('The build lacks the page or the worker.');
    const files = Object.keys(assets).filter(name => !name.endsWith('.map'));
    const version = createHash('sha256').update(page.source).update(files.join()).digest('hex');
    worker.code = `const BUILD = ${JSON.stringify({ version, files })};${worker.code}`;
  },
};

export default defineConfig({
  plugins: [react(), serviceWorker],
  // Keeps vivarium/.dev, with the data and the admin key, from being served. What the app imports is always allowed.
  server: { fs: { allow: ['index.html', 'src', 'node_modules'] }, watch: { ignored: ['**/.dev/**'] } },
});
