//! What a change costs, as the map, the forms and the list of changes show it.

import type { Change, Safety } from '../../api/admin';

export const COSTS: Record<Safety, { sign: string; name: string; tone: 'ok' | 'warn' | 'bad' }> = {
  SAFE: { sign: '✓', name: 'safe', tone: 'ok' },
  WARNING: { sign: '!', name: 'warning', tone: 'warn' },
  NEEDS_BACKFILL: { sign: '↻', name: 'in background', tone: 'warn' },
  ACCESS: { sign: '⚠', name: 'access', tone: 'warn' },
  BREAKING: { sign: '✗', name: 'breaking', tone: 'bad' },
};

/** From the cheapest to the most costly. */
export const SAFETIES: readonly Safety[] = ['SAFE', 'WARNING', 'NEEDS_BACKFILL', 'ACCESS', 'BREAKING'];

export const worst = (costs: readonly (Safety | undefined)[]): Safety | undefined =>
  SAFETIES.findLast(one => costs.includes(one));

/** The highest cost at each coordinate. */
export function costsOf(changes: readonly Change[]): ReadonlyMap<string, Safety> {
  const costs = new Map<string, Safety>();
  for (const { coordinate, safety } of changes) costs.set(coordinate, worst([costs.get(coordinate), safety]) as Safety);
  return costs;
}

/** Whether a change is breaking, and no change of its plan may lose data at the same coordinate. */
export const affectsOnlyClients = ({ safety, coordinate }: Change, plan: readonly Change[]): boolean =>
  safety === 'BREAKING' && !plan.some(one => one.coordinate === coordinate && one.mayLoseData);
