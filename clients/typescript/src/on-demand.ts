// Parts of the package that a page does not wait for when it starts.

import { NetworkError } from './errors.js';

/** Takes an `import()`, whose failure is one of the network. */
export function onDemand<Part>(part: Promise<Part>): Promise<Part> {
  return part.catch(cause => {
    throw new NetworkError(cause.message, { cause });
  });
}

/** Chromium remembers a failed `import()` until a reload, so a page loads the parts before it can go offline. */
export function preload(): void {
  Promise.allSettled([
    import('./sign-in.js'),
    import('./ndjson.js'),
    import('./live-list.js'),
    import('./file-url.js'),
  ]);
}
