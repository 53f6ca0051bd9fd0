//! The server recognises a row without a key by its content and by the name under which its file was sent. This browser
//! remembers those names, so that a corrected or renamed file can continue an earlier import.

import { getNamedType, isInputObjectType, isObjectType, isRequiredInputField } from 'graphql';
import { database, scoped } from '../../../api/connection';
import { loadCollections } from '../../../api/databases';
import { type Origin, type Preview, readRows, type Upload } from '../../../api/files';
import { schema } from '../../../state/server';
import { keepSetting, setting } from '../../../state/settings';

/** For each collection. */
const REMEMBERED_MAX = 50;
/** A longer file is assumed to have rows without a key, unless its collection requires one. */
const CHECKED_ROWS_MAX = 5_000;

interface Remembered extends Origin {
  /** The names of the files that were imported as this one. */
  files?: string[];
}

const slotOf = (collection: string): string => scoped(`imports.${collection}`);

/** The newest first. */
export const earlierOrigins = (collection: string): Remembered[] => JSON.parse(setting(slotOf(collection)) ?? '[]');

/** The latest import of a file with this name, or of its original. */
export const originOf = (collection: string, file: string): Origin | undefined =>
  earlierOrigins(collection).find(one => one.name === file || one.files?.includes(file));

export function rememberOrigin(collection: string, { name, label }: Origin, file: string): void {
  const earlier = earlierOrigins(collection);
  const same = earlier.find(one => one.name === name && one.label === label);
  const files = [...new Set([file, ...(same?.files ?? [])])].slice(0, REMEMBERED_MAX);
  const all = [{ name, label, files }, ...earlier.filter(one => one !== same)];
  keepSetting(slotOf(collection), JSON.stringify(all.slice(0, REMEMBERED_MAX)));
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
function hasKeylessRows(collection: string, { rows, columns }: Preview): boolean {
  const records = rows.map(row => row.record).filter(record => record !== undefined);
  const filled = records.map(record => Object.keys(record).filter(name => record[name] !== null));
  if (filled.length === 0 && rows.length > 0) filled.push(columns.flatMap(column => column.field ?? []));

  const keys = keysOf(collection);
  return filled.some(names => !keys.some(key => key.every(name => names.includes(name))));
}

function isKeyRequired(collection: string): boolean {
  const input = schema.value?.getType(`${collection}Create`);
  const required = isInputObjectType(input) ? Object.values(input.getFields()).filter(isRequiredInputField) : [];
  return keysOf(collection).some(key => key.every(name => required.some(field => field.name === name)));
}

/** The same for a whole file: an optional key may be empty only after the previewed rows. */
export async function mayHaveKeylessRows(upload: Upload, preview: Preview, signal: AbortSignal): Promise<boolean> {
  const { collection } = upload;
  if (hasKeylessRows(collection, preview)) return true;
  if (!preview.more || isKeyRequired(collection)) return false;

  // A file may be too large for a longer preview, and still be imported.
  const longer = await readRows(upload, CHECKED_ROWS_MAX, signal).catch(() => undefined);
  return !longer || longer.more || hasKeylessRows(collection, longer);
}

export async function hasRecords(collection: string): Promise<boolean> {
  const found = await loadCollections(database, { withSizes: true });
  return found.some(({ name, size }) => name === collection && size?.rows !== 0);
}
