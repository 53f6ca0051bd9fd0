//! The tables of an answer. Each root field has at least one.

import type { Field } from '../../collection';
import type { Row } from '../../ui/Grid';
import type { FieldsAt } from './selected';

export interface List {
  /** Where it stands: "customers.nodes". */
  path: string;
  rows: Row[];
  /** The fields behind the members of its rows. */
  fields: ReadonlyMap<string, Field>;
}

/** Deeper lists are relations of rows; the table shows them as counts. */
const DEPTH_MAX = 6;

const isObject = (value: unknown): value is Row => typeof value === 'object' && value !== null && !Array.isArray(value);

/** Lists of objects first, those of connections as their nodes. Then what a root field has besides, as one row. */
export function listsOf(data: unknown, fieldsAt: FieldsAt): List[] {
  const lists: List[] = [];
  const singles: List[] = [];
  const isJson = (path: string[]) => fieldsAt(path.slice(0, -1)).get(path.at(-1) ?? '')?.type === 'JSON';
  /** Returns whether the value is a table of its own. */
  const walk = (value: unknown, path: string[]): boolean => {
    if (path.length > DEPTH_MAX || typeof value !== 'object' || value === null || isJson(path)) return false;
    if (!Array.isArray(value)) {
      const tables = Object.keys(value).filter(name => walk((value as Row)[name], [...path, name]));
      const isShown = (name: string) => tables.includes(name) || (tables.length > 0 && name === 'pageInfo');
      if (path.length === 1 && !Object.keys(value).every(isShown))
        singles.push({ path: path.join('.'), rows: [value], fields: fieldsAt(path) });
      return path.length === 1;
    }
    const isRootList = path.length === 1 || (path.length === 2 && ['nodes', 'edges'].includes(path[1] ?? ''));
    if (!(value.some(isObject) || (isRootList && value.length === 0))) return false;
    const isEdges = path.at(-1) === 'edges' && value.every(one => one?.node);
    const rows = value.map(one => (isEdges ? flat(one) : (one ?? {})));
    const fields = new Map([...fieldsAt(path), ...(isEdges ? fieldsAt([...path, 'node']) : [])]);
    lists.push({ path: path.join('.'), rows, fields });
    return true;
  };
  for (const [name, value] of Object.entries(data ?? {}))
    if (!walk(value, [name])) singles.push({ path: name, rows: [{ [name]: value }], fields: fieldsAt([]) });
  return [...lists, ...singles];
}

const flat = ({ node, ...edge }: Row): Row => ({ ...edge, ...node });
