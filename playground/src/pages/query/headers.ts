//! Headers of a tab, one on a line.

const NAME = /^[!#$%&'*+.^_`|~\w-]+$/;

export interface Headers {
  headers: Record<string, string>;
  /** What is wrong, as a sentence. */
  fault?: string;
}

/** Reads lines of `Name: value`. Empty lines and those that begin with # are left out. */
export function parseHeaders(text: string): Headers {
  const headers: Record<string, string> = {};
  for (const line of text.split('\n').map(one => one.trim())) {
    if (line === '' || line.startsWith('#')) continue;
    const colon = line.indexOf(':');
    const name = line.slice(0, colon).trim();
    if (colon < 1 || !NAME.test(name)) return { headers, fault: `"${line}" is not a header. Write Name: value.` };
    const value = line.slice(colon + 1).trim();
    if (/[^\t -~\xa0-\xff]/.test(value))
      return { headers, fault: `A browser cannot send the value of ${name}. Use Latin letters, or percent-encode it.` };
    headers[name.toLowerCase()] = value;
  }
  return { headers };
}
