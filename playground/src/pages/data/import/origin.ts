//! The server recognises a row without a key by its content and by the name under which its file was sent. This browser
//! remembers those names, so that a corrected or renamed file can continue an earlier import.

import { getNamedType, isInputObjectType, isObjectType } from 'graphql';
import { database, scoped } from '../../../api/connection';
import { loadCollections } from '../../../api/databases';
import type { Origin, Preview } from '../../../api/files';
import { schema } from '../../../state/server';
import { keepSetting, setting } from '../../../state/settings';

/** For each collection. */
const REMEMBERED_MAX = 50;

const slotOf = (collection: string): string => scoped(`imports.${collection}`);

/** The newest first. */
export const earlierOrigins = (collection: string): Origin[] => JSON.parse(setting(slotOf(collection)) ?? '[]');

export function rememberOrigin(collection: string, origin: Origin): void {
  const others = earlierOrigins(collection).filter(one => one.name !== origin.name || one.label !== origin.label);
  keepSetting(slotOf(collection), JSON.stringify([origin, ...others].slice(0, REMEMBERED_MAX)));
}

/** The fields of each unique key, the id included. */
function keysOf(collection: string): string[][] {
  const keys = schema.value?.getType(`${collection}Key`);
  const record = schema.value?.getType(collection);
  if (!isInputObjectType(keys) || !isObjectType(record)) return [['id']];
  return Object.values(keys.getFields()).map(({ name, type }) => {
    const members = getNamedType(type);
    const isCompound = isInputObjectType(members) && !(name in record.getFields());
    return isCompound ? Object.keys(members.getFields()) : [name];
  });
}

/** Whether some of the previewed rows identify no record. A collection may have a key that its file does not fill. */
export function hasKeylessRows(collection: string, { rows, columns }: Preview): boolean {
  const records = rows.map(row => row.record).filter(record => record !== undefined);
  const filled = records.map(record => Object.keys(record).filter(name => record[name] !== null));
  if (filled.length === 0 && rows.length > 0) filled.push(columns.flatMap(column => column.field ?? []));

  const keys = keysOf(collection);
  return filled.some(names => !keys.some(key => key.every(name => names.includes(name))));
}

export async function hasRecords(collection: string): Promise<boolean> {
  const found = await loadCollections(database, { withSizes: true });
  return found.some(({ name, size }) => name === collection && size?.rows !== 0);
}
