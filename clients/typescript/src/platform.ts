// Web APIs that some platforms lack or implement only in part, React Native above all.
// Invariant: no other file uses `crypto`, `TextDecoder`, `URL`, or more of `AbortSignal` than `aborted`.

/** One listener for each signal, because Node warns about more than ten. */
const abortCallbacks = new WeakMap<AbortSignal, Set<() => void>>();

/** Calls `callback` when the signal aborts, or now if it has. Returns a function that cancels this. */
export function onAbort(signal: AbortSignal | undefined, callback: () => void): () => void {
  if (signal?.aborted) callback();
  if (!signal || signal.aborted) return () => {};
  const callbacks = abortCallbacks.get(signal) ?? new Set();
  if (!abortCallbacks.has(signal)) {
    abortCallbacks.set(signal, callbacks);
    signal.addEventListener('abort', () => {
      for (const each of callbacks) each();
    });
  }
  callbacks.add(callback);
  return () => callbacks.delete(callback);
}

export function throwIfAborted(signal: AbortSignal | undefined): void {
  if (!signal?.aborted) return;
  if (signal.reason !== undefined) throw signal.reason;
  throw Object.assign(new Error('The operation was aborted.'), { name: 'AbortError' });
}

/** A promise and the function that resolves it, as `Promise.withResolvers` gives them. */
export function deferred<T = void>(): [Promise<T>, (value: T) => void] {
  let resolve!: (value: T) => void;
  const promise = new Promise<T>(given => {
    resolve = given;
  });
  return [promise, resolve];
}

/** Throws as soon as the signal aborts. The work of the promise goes on. */
export async function untilAborted<T>(promise: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  const [aborted, abort] = deferred();
  const value = await Promise.race([promise, aborted]).finally(onAbort(signal, abort));
  throwIfAborted(signal);
  return value as T;
}

type PageEvent = 'online' | 'offline' | 'storage' | 'beforeunload' | 'pagehide' | 'visibilitychange';

/** Listens to an event of a page or a worker, if this is one. Returns a function that ends this. */
export function listen(type: PageEvent, listener: (event: Event) => void): () => void {
  globalThis.addEventListener?.(type, listener);
  return () => globalThis.removeEventListener?.(type, listener);
}

/** Returns a function that tells the milliseconds since this call. */
export function stopwatch(): () => number {
  const startedAt = Date.now();
  const startedAtMonotonic = performance.now();
  // The monotonic clock stops while a computer sleeps, and the other one can be set back.
  return () => Math.max(Date.now() - startedAt, performance.now() - startedAtMonotonic);
}

export function isBrowser(): boolean {
  return typeof location !== 'undefined' && Boolean(location);
}

function hex(bytes: Iterable<number>, prefix = ''): string {
  return Array.from(bytes, byte => prefix + byte.toString(16).padStart(2, '0')).join('');
}

/** A key must be unique, but need not be secret. `crypto.randomUUID` is missing in pages served over plain HTTP. */
export function randomKey(): string {
  if (typeof crypto !== 'undefined' && crypto.getRandomValues) return hex(crypto.getRandomValues(new Uint8Array(16)));
  // The time separates processes whose generators have the same seed.
  return Date.now().toString(16) + hex(Array.from({ length: 16 }, () => Math.floor(Math.random() * 256)));
}

/** Without `TextDecoder`, invalid UTF-8 gives an empty string. */
export function decodeUtf8(chunks: Uint8Array[]): string {
  if (typeof TextDecoder !== 'undefined') {
    const decoder = new TextDecoder();
    return chunks.map(chunk => decoder.decode(chunk, { stream: true })).join('') + decoder.decode();
  }
  try {
    return decodeURIComponent(chunks.map(chunk => hex(chunk, '%')).join(''));
  } catch {
    return '';
  }
}

/** Resolves a URL against the page, if there is one. React Native's `URL` would append a slash. */
export function resolveUrl(url: string): string {
  return isBrowser() ? new URL(url, location.href).href : url;
}

/** Normalizes a URL as `fetch` does. */
export function normalizeUrl(url: string): string {
  return new Request(resolveUrl(url)).url;
}

/** Whether the global `fetch` can deliver a body before it has ended. */
export function hasStreamingFetch(): boolean {
  return 'body' in Response.prototype;
}
