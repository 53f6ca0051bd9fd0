//! Numbers, and names of records, as every page writes them.

/** Thousands are apart by a comma; nothing is written for what is not known. */
export const count = (value: number | string | null | undefined): string =>
  value === null || value === undefined ? '' : Math.round(Number(value)).toLocaleString('en');

/** "1 run", "1,204 runs". */
export const counted = (value: number, one: string, many = `${one}s`): string =>
  `${count(value)} ${value === 1 ? one : many}`;

interface Named {
  name: string;
  plural: string;
}

const apart = (name: string) => name.replace(/(?<=[a-z0-9])(?=[A-Z])/g, ' ').toLowerCase();

/** What the records of a collection are called: "order lines". */
export const recordsOf = ({ plural }: Named): string => apart(plural);

/** "1 order line", "12 order lines". */
export const countedRecords = (value: number, { name, plural }: Named): string =>
  counted(value, apart(name), apart(plural));

/** The fields that a record is called by: the first of these that it has. */
export const NAME_FIELDS = ['name', 'title', 'label', 'slug', 'email', 'number', 'code'];

/** A time in the unit that fits, with the digits that count. */
export function duration(millis: number): string {
  const rounded = (value: number) => Number(value.toPrecision(value < 1 ? 2 : 3)).toLocaleString('en');
  return millis < 1_000 ? `${rounded(millis)} ms` : `${rounded(millis / 1_000)} s`;
}

/** A size in the unit that fits. */
export function size(bytes: number): string {
  if (bytes < 1e3) return `${Math.round(bytes)} B`;
  if (bytes < 1e5) return `${(bytes / 1e3).toFixed(1)} kB`;
  return bytes < 1e9 ? `${(bytes / 1e6).toFixed(1)} MB` : `${(bytes / 1e9).toFixed(1)} GB`;
}
