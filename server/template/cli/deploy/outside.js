// The app as its users reach it: by its names, and over TLS.

import { lookup } from 'node:dns/promises';
import { setTimeout } from 'node:timers/promises';
import { Failure } from './programs.js';

/** @typedef {import('./settings.js').Settings} Settings */

/** The file beside the pages that has the id of their deploy. */
export const ID_FILE = 'deploy-id.txt';
/** Caddy usually has its certificates within seconds. */
const CERTIFICATES_MS_MAX = 120_000;
const REQUEST_MS_MAX = 20_000;
const RETRY_MS = 2000;

/** @param {string} name */
async function addressesOf(name) {
  const found = await lookup(name, { all: true }).catch(() => []);
  return found.map(({ address }) => address);
}

/**
 * Warns of each name that does not point to the host, or also points elsewhere. Returns whether both names are right.
 * @param {Settings} settings
 * @param {string[]} hostNames the names and addresses under which the host is known
 */
export async function checkNames({ domain, databaseDomain }, hostNames) {
  const own = (await Promise.all(hostNames.map(addressesOf))).flat();
  let areRight = true;
  for (const name of [domain, databaseDomain]) {
    const addresses = await addressesOf(name);
    const others = addresses.filter(address => !own.includes(address));
    if (addresses.length > 0 && others.length === 0) continue;
    areRight = false;
    const problem = others.length > 0 ? `points to ${others.join(', ')}` : 'has no address';
    console.warn(`Warning: ${name} ${problem}. Point it to the host, ${own[0] ?? hostNames[0]}, in your DNS.`);
  }
  return areRight;
}

/** Returns why the URL does not answer as it should, or nothing. @type {(url: string, body?: string) => Promise<string>} */
async function problemOf(url, body) {
  try {
    const response = await fetch(url, { signal: AbortSignal.timeout(REQUEST_MS_MAX) });
    const text = await response.text();
    if (!response.ok) return `${url} returns the status ${response.status}`;
    return body === undefined || text === body ? '' : `${url} is served by another machine, or from a cache`;
  } catch (error) {
    const { cause, message } = /** @type {Error} */ (error);
    return `${url} does not respond: ${cause instanceof Error && cause.message ? cause.message.trim() : message}`;
  }
}

/**
 * Requests the new page and the database. It waits for certificates only if the names are right.
 * @param {Settings} settings
 * @param {{ areNamesRight: boolean, id: string }} deployment
 */
export async function requestApp({ domain, databaseDomain, host }, { areNamesRight, id }) {
  const deadline = Date.now() + (areNamesRight ? CERTIFICATES_MS_MAX : 0);
  for (;;) {
    const problem =
      (await problemOf(`https://${domain}/${ID_FILE}`, id)) ||
      (await problemOf(`https://${domain}/`)) ||
      (await problemOf(`https://${databaseDomain}/health/ready`));
    if (!problem) return;
    if (Date.now() >= deadline) {
      throw new Failure(
        `The app is on the host, but ${problem}.\nBoth names must point to the host, and its ports 80 and 443 must ` +
          `be open. For Caddy's log, run: ssh ${host} sudo journalctl -u caddy`,
      );
    }
    await setTimeout(RETRY_MS);
  }
}
