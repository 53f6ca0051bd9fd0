//! What the page knows of its server: whether it answers, and the schema, loaded anew whenever its version moves.

import { batch, computed, signal } from '@preact/signals';
import type { GraphQLSchema } from 'graphql';
import { loadGrants } from '../api/access';
import { health as askHealth, outage as askOutage, type Health, type Outage } from '../api/admin';
import { credential, viewAs } from '../api/connection';
import { isUnavailable, messageOf, whenUnanswered } from '../api/errors';
import { whenUnauthenticated } from '../api/request';
import { loadSdl } from '../api/sdl';
import type { Collection } from '../collection';
import type { Hidden } from '../hidden';
import { isMonitor, privileges, refreshSession, refusal, viewRefusal, viewRoles } from './session';

/** Known to admins only. */
export const health = signal<Health | undefined>(undefined);
/** Known to those who may read the state of a cluster of several nodes. */
export const outage = signal<Outage | undefined>(undefined);
/** Why the last attempt to reach the server failed. */
export const trouble = signal('');
/** The trouble is not the connection: the server answers that it cannot serve. */
export const isServerUnavailable = signal(false);
export const sdl = signal('');
export const schema = signal<GraphQLSchema | undefined>(undefined);
export const collections = signal<Collection[]>([]);
/** Empty unless an admin views the database as a role or a user. */
export const hidden = signal<Hidden>({ collections: [], fields: new Map(), nulls: new Map() });
export const schemaTrouble = signal('');
/** Grows when the server answers again after it did not: what could not be read then is read anew. */
export const returned = signal(0);
export const isEmpty = computed(() => health.value?.schema.version === 0);

const LOOK_EVERY_MS = 5_000;
/** Sooner while it is away: a restart takes about a second. */
const LOOK_AGAIN_MS = 1_000;

let watching = false;
let looksInFlight = 0;
/** The schema version and the view's roles that the loaded API belongs to. */
let loadedRevision: string | undefined;
let timer: ReturnType<typeof setTimeout> | undefined;

/** Looks after the server from now on; loads the schema when the page stands. */
export function watchServer(): void {
  if (watching) return;
  watching = true;
  whenUnanswered(() => {
    trouble.value ||= 'A request got no response.';
    isServerUnavailable.value = false;
    clearTimeout(timer);
    timer = setTimeout(() => void look(), LOOK_AGAIN_MS);
  });
  whenUnauthenticated(() => {
    if (looksInFlight === 0 && !refusal.value) void look();
  });
  void look();
  addEventListener('focus', () => isRejected() || void look());
}

/** A rejected credential is not sent again: the server limits the failed attempts of an address. */
const isRejected = () => refusal.value?.status === 401 && credential() !== undefined;

/** Looks now: after a change of the schema, or because somebody asked. */
export async function look(): Promise<void> {
  clearTimeout(timer);
  looksInFlight += 1;
  try {
    await refreshSession();
    const found = privileges.value && (await askHealth(privileges.value));
    health.value = found;
    void lookAtShards();
    if (trouble.value) returned.value += 1;
    trouble.value = '';
    // Other callers do not learn the version: they revalidate the SDL by its ETag.
    const revision = found && `${found.schema.version} ${viewRoles.value}`;
    if (!refusal.value && !viewRefusal.value && (!revision || revision !== loadedRevision)) await loadSchema(revision);
  } catch (error) {
    trouble.value = messageOf(error);
    isServerUnavailable.value = isUnavailable(error);
  }
  looksInFlight -= 1;
  clearTimeout(timer);
  if (!isRejected()) timer = setTimeout(() => void look(), trouble.value ? LOOK_AGAIN_MS : LOOK_EVERY_MS);
}

let isAskingNodes = false;

/** Beside the other looks, which must not wait for a silent node. */
async function lookAtShards(): Promise<void> {
  if (isAskingNodes) return;
  const status = health.value?.status;
  const isCluster = status ? status.voters.length + status.learners.length > 1 : isMonitor.value;
  isAskingNodes = true;
  // The next look reports a server that does not answer.
  const found = isCluster ? await askOutage().catch(() => undefined) : undefined;
  isAskingNodes = false;
  reportOutage(found);
}

/** Also called by the Cluster page, which asks more often: the header must not contradict it. */
export function reportOutage(found: Outage | undefined): void {
  if (outage.value?.unavailable.length && found?.unavailable.length === 0) returned.value += 1;
  outage.value = found;
}

async function loadSchema(revision: string | undefined): Promise<void> {
  try {
    const [text, { parseSdl, buildSchema, collectionsOf }] = await Promise.all([loadSdl(viewAs), import('../catalog')]);
    if (text !== sdl.value) {
      const document = parseSdl(text);
      await keysFirst();
      const built = buildSchema(document);
      await keysFirst();
      batch(() => {
        sdl.value = text;
        schema.value = built;
        collections.value = collectionsOf(built);
      });
    }
    if (viewAs && schema.value) {
      const [whole, grants, { hiddenOf }] = await Promise.all([loadSdl(), loadGrants(), import('../hidden')]);
      hidden.value = hiddenOf(buildSchema(parseSdl(whole)), schema.value, grants, viewRoles.value);
    }
    loadedRevision = revision;
    schemaTrouble.value = '';
  } catch (error) {
    schemaTrouble.value = messageOf(error);
  }
}

/** Lets the browser do what waits: a large schema takes a second, and somebody may be typing already. */
const keysFirst = () => new Promise(resolve => setTimeout(resolve));
