// Finds the nodes that are nearest to the client. That chooses only where a request goes, never its result.

import { NEAR_FACTOR, NEAR_MS, PROBE_MS_MAX, PROBES, SURVEY_SHARED_MS, SURVEYS_MAX } from './limits.js';
import type { Session } from './session.js';

/** The newest surveys, by `fetch` and origins. An app's server may create a client for each request. */
const surveys = new WeakMap<object, Map<string, { endsAt: number; timesMs: Promise<number[]> }>>();

/** Groups the nodes by their times, and moves the session to one of the nearest unless it is at one. */
export async function survey(session: Session): Promise<void> {
  const timesMs = await sharedTimesMs(session);
  const timed = session.nodes.map((node, nth) => ({ node, ms: timesMs[nth] ?? Number.POSITIVE_INFINITY }));
  const groups: string[][] = [];
  for (let left = timed; left.length > 0;) {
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

/** Times all nodes, unless a client has done so lately. */
function sharedTimesMs(session: Session): Promise<number[]> {
  const send = session.options.fetch ?? fetch;
  const known = surveys.get(send) ?? new Map();
  surveys.set(send, known);
  const urls = session.nodes.map(node => `${node.replace(/\/db\/[^/]+$/, '')}/health/live`);
  const key = urls.join(' ');
  const last = known.get(key);
  if (last && performance.now() < last.endsAt) return last.timesMs;
  known.delete(key);
  if (known.size >= SURVEYS_MAX) known.delete(known.keys().next().value);
  const endsAt = performance.now() + SURVEY_SHARED_MS;
  const timesMs = Promise.all(urls.map(url => leastMs(session, url)));
  known.set(key, { endsAt, timesMs });
  return timesMs;
}

/** Infinite for a node that does not respond. */
async function leastMs(session: Session, url: string): Promise<number> {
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
