//! The cost of a change as a badge.

import type { Change } from '../../api/admin';
import { affectsOnlyClients, COSTS } from './cost';

export function CostBadge({ change, plan }: { change: Change; plan: readonly Change[] }) {
  const { sign, name, tone } = COSTS[change.safety];
  return (
    <b class="badge" data-tone={tone}>
      {sign} {name}
      {affectsOnlyClients(change, plan) && ' for clients'}
    </b>
  );
}
