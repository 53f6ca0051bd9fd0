// Parts of the package that a page loads only if it uses them.

import { NetworkError } from './errors.js';

/** Takes an `import()`, whose failure is one of the network. */
export function onDemand<Part>(part: Promise<Part>): Promise<Part> {
  return part.catch(cause => {
    throw new NetworkError(cause.message, { cause });
  });
}
