//! Pages are hash routes: the server never sees where one is, nor a filter.

import { signal } from '@preact/signals';

export interface Route {
  page: string;
  /** What follows the page: `#/data/Customer` has "Customer". */
  rest: string;
  parameters: URLSearchParams;
}

/** Parameters that must not reach the browser's history, by the id that replaces them in an address. */
const concealed = new Map<string, Record<string, string>>();
/** More than anybody goes back through. */
const CONCEALED_MAX = 1_000;

/** Keeps parameters in memory, and returns those to put into the address instead. A reload loses them. */
export function conceal(parameters: Record<string, string>): { concealed: string } {
  const text = JSON.stringify(parameters);
  for (const [id, known] of concealed) if (JSON.stringify(known) === text) return { concealed: id };
  const id = crypto.getRandomValues(new BigUint64Array(1)).join();
  concealed.set(id, parameters);
  for (const old of concealed.keys()) if (concealed.size > CONCEALED_MAX) concealed.delete(old);
  return { concealed: id };
}

/** `concealed` remains among the parameters only if what it stands for is lost. */
function parametersOf(search: string): URLSearchParams {
  const parameters = new URLSearchParams(search);
  const known = concealed.get(parameters.get('concealed') ?? '');
  if (!known) return parameters;
  parameters.delete('concealed');
  for (const [name, value] of Object.entries(known)) parameters.set(name, value);
  return parameters;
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
  return { page, rest: decoded, parameters: parametersOf(search) };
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
