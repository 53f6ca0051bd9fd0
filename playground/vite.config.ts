//! How the page is built: no plugins (Vite transforms Preact's JSX itself), and file names without a hash, so that a
//! committed build changes only where its content changes.
import { defineConfig } from 'vitest/config';

const EDITOR = /codemirror|lezer|marijn|style-mod|crelt|w3c-keyname|cm6-graphql|language-service|vscode-lang/;
const SQL_GRAMMAR = /lang-sql/;
const JAVASCRIPT_GRAMMAR = /lang-javascript|@lezer\/javascript/;
const MANUAL = '^/playground/((manual|search)\\.json|llms\\.txt|[\\w/-]+\\.md$)';
const server = process.env.VIVARIUM_URL ?? 'http://127.0.0.1:4000';
const proxy = { target: server, changeOrigin: true };

export default defineConfig({
  base: '/playground/',
  oxc: { jsx: { runtime: 'automatic', importSource: 'preact' } },
  html: { cspNonce: '__CSP_NONCE__' },
  // Scripts and styles name each other by relative addresses, which hold under the server's --path-prefix.
  experimental: { renderBuiltUrl: (_, { hostType }) => (hostType === 'html' ? undefined : { relative: true }) },
  build: {
    assetsInlineLimit: 0,
    manifest: true,
    chunkSizeWarningLimit: 600,
    target: 'es2022',
    modulePreload: { polyfill: false },
    license: { fileName: 'LICENSES.md' },
    rolldownOptions: {
      output: {
        entryFileNames: 'assets/app.js',
        chunkFileNames: 'assets/[name].js',
        assetFileNames: 'assets/[name][extname]',
        codeSplitting: {
          groups: [
            // Without these two groups, what the first page shares with others comes in dozens of small files.
            { name: 'shell', tags: ['$initial'], priority: 3 },
            { name: 'Query', test: /src\/pages\/query\/Query\.tsx/ },
            { name: 'graphql', test: /node_modules\/graphql\//, priority: 2 },
            {
              name: 'codemirror',
              test: id => EDITOR.test(id) && !SQL_GRAMMAR.test(id) && !JAVASCRIPT_GRAMMAR.test(id),
              priority: 1,
            },
            // These grammars come with the pages that need them.
            { name: 'sql-grammar', test: SQL_GRAMMAR },
            { name: 'javascript-grammar', test: JAVASCRIPT_GRAMMAR },
          ],
        },
      },
    },
  },
  server: {
    proxy: { '/graphql': proxy, '/schema.graphql': proxy, '^/(admin|auth|db|health)/': proxy, [MANUAL]: proxy },
  },
  // One copy of graphql-js in the tests: the language service requires this one, and the classes of both are compared.
  ssr: { resolve: { conditions: ['module-sync', 'node', 'development|production'] } },
  test: {
    include: ['test/unit/**/*.test.ts'],
    environment: 'node',
    // Loading graphql-js anew for each file took longer than all tests. The page's own modules are loaded anew.
    isolate: false,
    setupFiles: ['test/unit/afresh.ts'],
  },
});
