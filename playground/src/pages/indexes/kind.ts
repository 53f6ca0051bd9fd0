//! The kind of an index. The admin API does not tell words and trigrams from sorted values; names and the schema do.

import type { Index } from '../../api/admin';
import { type Directed, isTrigram, outlineOf, wordOf } from '../schema/outline';

export type IndexKind = 'unique' | 'relation' | 'search' | 'trigram' | 'index';

/** `sdl` is the declared schema. */
export function kindOf({ collection, name, fields, unique, relation }: Index, sdl: string): IndexKind {
  if (unique) return 'unique';
  if (relation) return 'relation';
  const last = fields.at(-1)?.split('.').at(-1);
  if (name === `${last}_search`) return 'search';
  if (name.endsWith(`${last}_trigram`)) return 'trigram';
  const type = sdl.includes('TRIGRAM') ? outlineOf(sdl)?.types.get(collection) : undefined;
  const isNamedBy = ({ directives = [] }: Directed) =>
    directives.some(one => isTrigram(one) && wordOf({ directives: [one] }, 'index', 'name') === name);
  return type && [type, ...type.fields].some(isNamedBy) ? 'trigram' : 'index';
}

/** Whether it serves comparisons and orders. */
export const isSorted = (index: Index, sdl: string): boolean => !['search', 'trigram'].includes(kindOf(index, sdl));
