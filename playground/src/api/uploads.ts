//! Files that the user has chosen. A value names one by a handle, and `execute` sends its bytes in a multipart request.

import { parseJson } from '../json';

/** What the page shows of a file, be it stored or chosen. */
export interface FileValue {
  name: string;
  type: string;
  size: number;
  /** Of a stored one. */
  url?: string;
  /** Of a chosen one: its place in `chosen`. */
  chosenFile?: number;
}

/** A `File` is a handle of the browser, which reads its bytes only when they are sent. */
const chosen: File[] = [];

export const choose = (file: File): FileValue => ({
  name: file.name,
  type: file.type,
  size: file.size,
  chosenFile: chosen.push(file) - 1,
});

export const chosenOf = (value: unknown): File | undefined => {
  const { chosenFile = -1, name, size } = (value ?? {}) as FileValue;
  const file = chosen[chosenFile];
  // The handle may be one of an earlier page.
  return file && file.name === name && file.size === size ? file : undefined;
};

/** Whether a JSON text may have a handle, which is worthless after a reload. */
export const mayHaveChosen = (json: string): boolean => chosen.length > 0 && json.includes('chosenFile');

/** The multipart form of a request's JSON, if its variables have chosen files. */
export function formOf(json: string): FormData | undefined {
  if (!mayHaveChosen(json)) return undefined;
  const places = new Map<File, string[]>();
  const extract = (holder: unknown, path: string[]) => {
    if (typeof holder !== 'object' || holder === null) return;
    for (const [name, value] of Object.entries(holder)) {
      const file = chosenOf(value);
      if (file) {
        places.set(file, [...(places.get(file) ?? []), [...path, name].join('.')]);
        Reflect.set(holder, name, null);
      } else extract(value, [...path, name]);
    }
  };
  const operation = parseJson(json);
  extract(operation, []);
  if (places.size === 0) return undefined;
  const form = new FormData();
  form.set('operations', JSON.stringify(operation));
  form.set('map', JSON.stringify({ ...[...places.values()] }));
  for (const [at, file] of [...places.keys()].entries()) form.set(String(at), file);
  return form;
}
