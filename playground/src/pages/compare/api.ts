//! The API that a view gets, as far as the Compare page needs it.

import type { GraphQLSchema } from 'graphql';
import type { ViewAs } from '../../api/connection';
import { loadSdl } from '../../api/sdl';
import { buildSchema, collectionsOf, parseSdl } from '../../catalog';
import type { Collection } from '../../collection';
import { collections, schema, sdl } from '../../state/server';

export interface Api {
  schema: GraphQLSchema;
  collections: readonly Collection[];
}

/** Lets the browser do what waits: a large schema takes a second. */
const pause = () => new Promise(resolve => setTimeout(resolve));

/** Without a view, the admin's own. */
export async function loadApi(view?: ViewAs): Promise<Api> {
  const text = await loadSdl(view);
  if (text === sdl.value && schema.value) return { schema: schema.value, collections: collections.value };
  const document = parseSdl(text);
  await pause();
  const built = buildSchema(document);
  await pause();
  return { schema: built, collections: collectionsOf(built) };
}
