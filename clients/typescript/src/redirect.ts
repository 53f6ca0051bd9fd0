// Follows those redirects of a write that keep its method and its body.
// Invariant: the response to a GET is never returned where it could pass for that of the write.

import type { Attempt } from './attempt.js';

/** As many as `fetch` follows. */
const REDIRECTS_MAX = 20;
const KEEPING_STATUSES = [307, 308];

/**
 * Sends a write that has an idempotency key, and `redirect: 'manual'` like every write. As `fetch` does, it removes the
 * credential for another origin.
 */
export async function sendFollowing(
  attempt: Attempt,
  path: string,
  init: RequestInit & { headers: Headers },
): Promise<Response> {
  let url = attempt.node + path;
  for (let redirects = 0; ; redirects++) {
    const response = await attempt.sendTo(url, init);
    // A browser hides the status and the target. If the write becomes a GET, that has no operation, and is refused.
    if (response.type === 'opaqueredirect' && path === '/graphql') {
      attempt.wasRedirected = true;
      return attempt.sendTo(url, { ...init, redirect: 'follow' });
    }
    const location = response.headers.get('location');
    if (!KEEPING_STATUSES.includes(response.status) || !location || redirects === REDIRECTS_MAX) return response;
    attempt.wasRedirected = true;
    await response.body?.cancel();
    const next = new URL(location, url);
    if (next.origin !== new URL(url).origin) {
      for (const name of ['authorization', 'cookie', 'proxy-authorization', 'vivarium-forwarded'])
        init.headers.delete(name);
    }
    url = next.href;
  }
}
