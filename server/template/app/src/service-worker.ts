// Keeps the files of a production build, so that the app opens without a network. It keeps no data: the client does that.
// A page comes from the network whenever that answers, so a reload always brings the newest deploy.

/** vite.config.ts puts this before the built script. The files are relative to it. */
declare const BUILD: { version: string; files: string[] };

interface WorkerEvent {
  request: Request;
  waitUntil(work: Promise<unknown>): void;
  respondWith(response: Promise<Response>): void;
}

/** TypeScript cannot load the types of service workers beside those of pages. */
const worker = self as unknown as {
  addEventListener(type: 'install' | 'activate' | 'fetch', listener: (event: WorkerEvent) => void): void;
  skipWaiting(): Promise<void>;
  clients: { claim(): Promise<void>; matchAll(): Promise<{ postMessage(files: string[]): void }[]> };
};

/** After this time, a network counts as absent. */
const PAGE_MS_MAX = 4000;

const urlOf = (path: string) => new URL(path, location.href).href;
const PAGE = urlOf('./');
const CACHE = `${PAGE} ${BUILD.version}`;
const FILES = BUILD.files.map(urlOf);

/** While a deploy is being copied, a file may be missing, and many hosts then send the page in its place. */
async function download(url: string) {
  const response = await fetch(url, { cache: 'no-cache' });
  const isPage = response.headers.get('content-type')?.startsWith('text/html');
  if (!response.ok || (isPage && url !== PAGE && !url.endsWith('.html'))) throw new Error(`${url} is missing.`);
  return { url, response: new Response(await response.blob(), response) };
}

/** If a file is missing, it keeps none, and the next check for a deploy tries again. */
async function install() {
  const downloads = await Promise.all([PAGE, ...FILES].map(download));
  const cache = await caches.open(CACHE);
  for (const { url, response } of downloads) await cache.put(url, response);
  await worker.skipWaiting();
}

async function activate() {
  // The previous build stays, because an open page may still load a part of it.
  const earlier = (await caches.keys()).filter(name => name.startsWith(`${PAGE} `) && name !== CACHE);
  for (const name of earlier.slice(0, -1)) await caches.delete(name);

  await worker.clients.claim();
  for (const page of await worker.clients.matchAll()) page.postMessage(FILES);
}

async function page(request: Request) {
  const loading = fetch(request);
  const timeout = new Promise<undefined>(resolve => setTimeout(resolve, PAGE_MS_MAX));
  const response = await Promise.race([loading, timeout]).catch(() => undefined);
  if (response && response.status < 500) return response;
  return (await caches.match(PAGE, { cacheName: CACHE, ignoreVary: true })) ?? loading;
}

/** The name of an asset changes with its contents. */
async function asset(request: Request) {
  return (await caches.match(request, { ignoreVary: true })) ?? fetch(request);
}

worker.addEventListener('install', event => event.waitUntil(install()));
worker.addEventListener('activate', event => event.waitUntil(activate()));
worker.addEventListener('fetch', event => {
  const { request } = event;
  if (request.method !== 'GET') return;
  if (request.mode === 'navigate') event.respondWith(page(request));
  else if (request.url.startsWith(urlOf('assets/'))) event.respondWith(asset(request));
});
