//! Files that the browser saves.

import { received, requestOk } from '../api/request';
import { toast } from './Toast';

/** Saves what the page made. */
export function saveFile(name: string, parts: BlobPart[], type?: string): void {
  const url = URL.createObjectURL(new Blob(parts, { type }));
  Object.assign(document.createElement('a'), { href: url, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(url), 1_000);
}

/**
 * Saves the response of a route. A plain link would count as an anonymous user, because it carries none of the page's
 * headers. Browsers keep a large blob on disk.
 */
export async function saveRoute(
  route: string,
  name: string,
  options?: { database?: string; signal?: AbortSignal },
): Promise<void> {
  saveFile(name, [await received((await requestOk(route, { ...options, warn: toast })).blob())]);
}
