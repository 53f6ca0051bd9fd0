//! Files that the browser saves.

import { credential, pathOf } from '../api/connection';
import { received, requestOk } from '../api/request';
import { toast } from './Toast';

/** Saves what the page made. */
export function saveFile(name: string, parts: BlobPart[], type?: string): void {
  const url = URL.createObjectURL(new Blob(parts, { type }));
  download(url, name);
  setTimeout(() => URL.revokeObjectURL(url), 1_000);
}

/** Saves what a route of the database answers with. */
export async function saveRoute(route: string, name: string): Promise<void> {
  // A link streams to the file, but cannot carry a header. Browsers keep a large blob on disk.
  if (!credential()) return download(pathOf(route), name);
  saveFile(name, [await received((await requestOk(route, { warn: toast })).blob())]);
}

function download(url: string, name: string): void {
  const link = document.createElement('a');
  link.href = url;
  link.download = name;
  link.click();
}
