//! What History and Saved share: the search, and an operation in one line.

/** Whether every word of the search is in one of the texts, in any case. */
export function matches(search: string, texts: readonly (string | undefined)[]): boolean {
  if (search.trim() === '') return true;
  const all = texts.join('\n').toLowerCase();
  return search
    .toLowerCase()
    .split(/\s+/)
    .every(word => all.includes(word));
}

const PREVIEW_CHARS_MAX = 300;

/** Its start, without comments and without the keyword and name of a GraphQL operation. */
export const previewOf = (text: string): string =>
  text
    .slice(0, PREVIEW_CHARS_MAX)
    .replace(/^\s*(#|--).*$/gm, '')
    .replace(/^\s*(query|mutation|subscription)\b[^{]*/, '')
    .replace(/\s+/g, ' ')
    .trim();
