// The body of an operation: JSON, or the GraphQL multipart request if its variables have files.

import { stringify } from './json.js';

export function encodeBody(body: object): string | FormData {
  const text = stringify(body, member => (member instanceof Blob ? null : member));
  const files: Blob[] = [];
  const map: string[][] = [];
  const collect = (value: unknown, path: string[]) => {
    if (value instanceof Blob) map[files.push(value) - 1] = [path.join('.')];
    else if (value && typeof value === 'object' && !('toJSON' in value)) {
      for (const [name, member] of Object.entries(value)) collect(member, [...path, name]);
    }
  };
  collect(body, []);
  if (!files.length) return text;
  const form = new FormData();
  form.set('operations', text);
  form.set('map', JSON.stringify({ ...map }));
  for (const [at, file] of files.entries()) form.set(`${at}`, file);
  return form;
}

/** Reads the files into memory, because one on a disk may change between two attempts. */
export async function copyOf(form: FormData): Promise<FormData> {
  const copy = new FormData();
  for (const [name, part] of [...form]) {
    copy.append(name, typeof part === 'string' ? part : new File([await part.arrayBuffer()], part.name, part));
  }
  return copy;
}

/** The size of a binary body, or of the files of a form. */
export function uploadBytesOf(body: unknown): number {
  if (!(body instanceof FormData)) return (body as ArrayBuffer | null)?.byteLength ?? 0;
  return [...body.values()].reduce((bytes, part) => bytes + ((part as File).size ?? 0), 0);
}
