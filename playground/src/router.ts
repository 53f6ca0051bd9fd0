//! Pages are hash routes: the server never sees where one is, nor a filter.

import { signal } from '@preact/signals';

export interface Route {
  page: string;
  /** What follows the page: `#/data/Customer` has "Customer". */
  rest: string;
  parameters: URLSearchParams;
}

export function parse(hash: string): Route {
  const [path = '', search = ''] = hash.replace(/^#\/?/, '').split('?', 2);
  const [page = '', ...rest] = path.split('/');
  let decoded = rest.join('/');
  try {
    decoded = decodeURIComponent(decoded);
  } catch {
    // A link that was cut in the middle of an escape: what stands there is as good as any.
  }
  return { page, rest: decoded, parameters: new URLSearchParams(search) };
}

export const route = signal<Route>(parse(''));

export const href = (page: string, rest = '', parameters?: Record<string, string>): string => {
  const search = new URLSearchParams(parameters).toString();
  return `#/${page}${rest ? `/${encodeURIComponent(rest)}` : ''}${search ? `?${search}` : ''}`;
};

/** `address` is a page of the manual, a section such as `guide/access#rules`, or an error code. */
export const manualHref = (address: string): string => `#/manual/${address}`;

export const go = (page: string, rest = '', parameters?: Record<string, string>): void => {
  location.hash = href(page, rest, parameters);
};

/**
 * Changes the address of the open page without a step in the browser's history.
 * Does nothing once the user has left that page: effects run late, and must not undo a navigation.
 */
export function replace(page: string, rest = '', parameters?: Record<string, string>): void {
  const open = parse(location.hash).page;
  if (open !== page && open !== '') return;
  history.replaceState(null, '', href(page, rest, parameters));
  route.value = parse(location.hash);
}

export function followHash(): void {
  route.value = parse(location.hash);
  addEventListener('hashchange', () => {
    route.value = parse(location.hash);
  });
}
