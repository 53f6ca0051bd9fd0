//! A plan: steps, what they expect and found, their share of the time. A scan is said loudly.

import { type PlanRow, rowsOf } from '../../plan';
import { isAdmin } from '../../state/session';
import { Prose } from '../../ui/Prose';
import { count } from '../../words';
import { missingIndex } from '../data/suggest-index';
import { building } from './quicken';
import type { Outcome } from './run';

interface Props {
  outcome?: Outcome;
  writes: boolean;
  explain(measured: boolean): void;
  /** Builds the indexes that the operation misses. */
  quicken(): void;
}

export function PlanView({ outcome, writes, explain, quicken }: Props) {
  const plan = outcome?.plan;
  const rows = rowsOf(plan?.nodes);
  // Each once: two steps may miss the same index.
  const warnings = [...new Set(rows.flatMap(row => row.node.warning ?? []))];
  return (
    <div class="grow scroll" role="region" aria-label="Plan" tabIndex={0}>
      <p class="note">
        <button type="button" class="plain" onClick={() => explain(false)}>
          Estimate
        </button>
        <button type="button" class="plain" onClick={() => explain(true)}>
          {writes ? 'Run mutation and measure' : 'Run and measure'}
        </button>
        <span class="muted">
          {plan ? (plan.measured ? 'Measured' : 'Estimate, not run') : 'An estimate does not run the operation.'}
        </span>
      </p>
      <Warnings warnings={warnings} quicken={rows.some(({ node }) => missingIndex(node)) ? quicken : undefined} />
      {plan && !plan.faults && rows.length === 0 && !isAdmin.value && (
        <p class="pad muted">The server shows plans only to admins.</p>
      )}
      {rows.length > 0 && <PlanTable rows={rows} />}
    </div>
  );
}

/** What the server warns of, with the button that helps where an index does. */
export function Warnings({ warnings, quicken }: { warnings: readonly string[]; quicken?(): void }) {
  return (
    <>
      {warnings.map((warning, at) => (
        <p key={warning} class="note warn-note">
          <span class="grow">
            <b class="warn">⚠</b> <Prose text={warning} />
          </span>
          {at === 0 && quicken && isAdmin.value && (
            <button type="button" class="plain" disabled={building.value !== ''} onClick={quicken}>
              Add index
            </button>
          )}
        </p>
      ))}
      {building.value && (
        <p class="note" role="status">
          <progress aria-label="Adding index" /> {building.value}
        </p>
      )}
    </>
  );
}

/** The steps of a plan, indented below what they are part of. */
export function PlanTable({ rows }: { rows: readonly PlanRow[] }) {
  const isMeasured = rows.some(({ share, node }) => share !== undefined || typeof node.actualRows === 'number');
  return (
    <div class="plan">
      <table class="grid" aria-label="Plan">
        <thead>
          <tr>
            <th scope="col">step</th>
            <th scope="col">detail</th>
            <th scope="col" class="number">
              est.
            </th>
            {isMeasured && (
              <>
                <th scope="col" class="number">
                  rows
                </th>
                <th scope="col" class="number">
                  ms
                </th>
                <th scope="col">share</th>
              </>
            )}
          </tr>
        </thead>
        <tbody>
          {rows.map(({ node, depth, share, scans }, at) => (
            <tr key={at}>
              <td class="mono step">
                {'  '.repeat(depth)}
                {scans && <b class="warn">⚠ </b>}
                {node.op}
              </td>
              <td class="mono wrap">
                {node.detail}
                {node.index && <span class="muted"> · index {node.index}</span>}
              </td>
              <td class="number">{count(node.estimatedRows)}</td>
              {isMeasured && (
                <>
                  <td class="number">{count(node.actualRows)}</td>
                  <td class="number">
                    {node.micros === null || node.micros === undefined ? '' : (node.micros / 1000).toFixed(2)}
                  </td>
                  <td>
                    {share !== undefined && <meter min={0} max={1} value={share} aria-label={`share of ${node.op}`} />}
                  </td>
                </>
              )}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
