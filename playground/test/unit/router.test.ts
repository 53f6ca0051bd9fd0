//! A page may rewrite its own address, and no other.

import { afterEach, expect, test, vi } from 'vitest';
import { replace, route } from '../../src/router';

/** The address after `replace`, in a browser that was at `hash`. */
function replacedAt(hash: string): string {
  const location = { hash };
  vi.stubGlobal('location', location);
  vi.stubGlobal('history', { replaceState: (_state: null, _title: string, url: string) => (location.hash = url) });
  replace('query', 'tab');
  return location.hash;
}

afterEach(() => vi.unstubAllGlobals());

test('the open page refines its address, also as the start page', () => {
  for (const hash of ['', '#/', '#/query', '#/query/other?share=x']) expect(replacedAt(hash)).toBe('#/query/tab');
  expect(route.value.rest).toBe('tab');
});

test('a late effect of a page does not undo the navigation to another', () => {
  expect(replacedAt('#/cluster')).toBe('#/cluster');
});
