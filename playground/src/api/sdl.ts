//! The generated schema, as SDL: a seventh of the bytes of introspection. The browser keeps it by its ETag.

import type { ViewAs } from './connection';
import { requestOk } from './request';

/** The SDL of the caller's API, or of a view's. */
export async function loadSdl(view?: ViewAs): Promise<string> {
  return (await requestOk('/schema.graphql', { cache: 'no-cache', view })).text();
}
