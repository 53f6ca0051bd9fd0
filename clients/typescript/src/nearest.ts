// Finds the nodes that are nearest to the client. That chooses only where a request goes, never its result.

import { NEAR_FACTOR, NEAR_MS, PROBE_MS_MAX, PROBES } from './limits.js';
import type { Session } from './session.js';

/** Times all nodes, and moves the session to one of the nearest unless it is at one. */
export async function survey(session: Session): Promise<void> {
  const timed = await Promise.all(session.nodes.map(async node => ({ node, ms: await leastMs(session, node) })));
  const groups: string[][] = [];
  for (let left = timed; left.length > 0; ) {
    const boundMs = Math.min(...left.map(({ ms }) => ms)) * NEAR_FACTOR + NEAR_MS;
    groups.push(left.filter(({ ms }) => ms <= boundMs).map(({ node }) => node));
    left = left.filter(({ ms }) => ms > boundMs);
  }
  session.groups = groups;
  const [nearest = []] = groups;
  if (!nearest.includes(session.node)) {
    session.node = nearest[Math.floor(Math.random() * nearest.length)] ?? session.node;
  }
}

/** Infinite for a node that does not respond. */
async function leastMs(session: Session, node: string): Promise<number> {
  const url = `${node.replace(/\/db\/[^/]+$/, '')}/health/live`;
  const controller = new AbortController();
  const timer = setTimeout(() => controller.abort(), PROBE_MS_MAX);
  let least = Number.POSITIVE_INFINITY;
  try {
    for (let nth = 0; nth < PROBES; nth++) {
      const began = performance.now();
      // The route sends no CORS headers, so a page sees only that there is a response.
      const response = await session.send(url, { mode: 'no-cors', cache: 'no-store', signal: controller.signal });
      if (!response.ok && !response.type.startsWith('opaque')) break;
      least = Math.min(least, performance.now() - began);
      await response.text();
    }
  } catch {
    // The probes before the failure count.
  }
  clearTimeout(timer);
  return least;
}
