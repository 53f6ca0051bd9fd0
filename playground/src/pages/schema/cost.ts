//! What a change costs, as the map, the forms and the list of changes show it.

import type { Change, Safety } from '../../api/admin';

export const COSTS: Record<Safety, { sign: string; name: string; tone: 'ok' | 'warn' | 'bad' }> = {
  SAFE: { sign: '✓', name: 'safe', tone: 'ok' },
  NEEDS_BACKFILL: { sign: '↻', name: 'in background', tone: 'warn' },
  BREAKING: { sign: '✗', name: 'breaking', tone: 'bad' },
};

/** From the cheapest to the most costly. */
export const SAFETIES: readonly Safety[] = ['SAFE', 'NEEDS_BACKFILL', 'BREAKING'];

export const worst = (costs: readonly (Safety | undefined)[]): Safety | undefined =>
  SAFETIES.findLast(one => costs.includes(one));

/** The highest cost at each coordinate. */
export function costsOf(changes: readonly Change[]): ReadonlyMap<string, Safety> {
  const costs = new Map<string, Safety>();
  for (const { coordinate, safety } of changes) costs.set(coordinate, worst([costs.get(coordinate), safety]) as Safety);
  return costs;
}

const KEEPS = /Converts (the|its) values|No record has a value yet|(values|records) stay|records are kept|root fields/i;
const LOSES = /delete|replaces|disconnected|becomes? null|expire/i;

/** Whether the server says of a breaking change that the data stays. If it does not say so, nothing is promised. */
export const affectsOnlyClients = ({ safety, description }: Change): boolean =>
  safety === 'BREAKING' && KEEPS.test(description) && !LOSES.test(description);
