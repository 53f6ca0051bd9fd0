//! The operations that took the server the most time since it started. It keeps no values, so a plan of one that takes
//! variables needs some of yours.

import { useEffect, useState } from 'preact/hooks';
import { costliestOperations, type OperationCost } from '../../api/admin';
import { messageOf } from '../../api/errors';
import { href } from '../../router';
import { returned } from '../../state/server';
import { isolate } from '../query/operation';
import { millis, nameOf, summary, wanted } from './costly';
import { type Explanation, explanationOf } from './Explained';
import { type Listed, Operations } from './Operations';

export function Costliest() {
  const [list, setList] = useState<Listed[]>();
  /** Grows with each look: plans of before are no longer shown after it. */
  const [looks, setLooks] = useState(0);
  const [trouble, setTrouble] = useState('');
  const load = () => {
    costliestOperations().then(
      found => {
        setList(found.map(listed));
        setLooks(before => before + 1);
        setTrouble('');
      },
      error => setTrouble(messageOf(error)),
    );
  };
  useEffect(load, [returned.value]);
  return (
    <div class="grow scroll" role="region" aria-label="Costliest operations of this server" tabIndex={0}>
      <p class="note">
        <span class="muted grow">
          Total time on this node since it started. Values are not recorded, so opened operations contain placeholders.
        </span>
        <button type="button" class="plain" onClick={load}>
          Refresh
        </button>
      </p>
      {trouble && <p class="note bad-note">{trouble}</p>}
      {list && <Operations key={looks} list={list} />}
      {list?.length === 0 && (
        <div class="empty">
          <h2>No operations since this server started</h2>
          <p>The costliest will be listed here, each with its plan and the index that would help.</p>
          <a href={href('query')}>Run an operation</a>
        </div>
      )}
    </div>
  );
}

function listed(cost: OperationCost): Listed {
  const { document, operationName, cut, totalMicros } = cost;
  const query = isolate(document, { name: operationName ?? undefined });
  return {
    id: `${operationName} ${document}`,
    name: nameOf(cost),
    figures: summary(cost),
    took: millis(totalMicros),
    text: query,
    explain: () => explained(cost),
    content: cut ? undefined : { query, variables: '' },
  };
}

async function explained(cost: OperationCost): Promise<Explanation> {
  const fault = obstacle(cost);
  const { document: query, operationName } = cost;
  return fault ? { rows: [], fault } : explanationOf({ query, operationName: operationName ?? undefined });
}

/** Why the server cannot tell the plan of an operation as it is listed. */
function obstacle(cost: OperationCost): string | undefined {
  if (cost.cut) return 'This operation is too long. Only its beginning was recorded.';
  const missing = wanted(cost);
  return missing.length > 0
    ? `This operation needs ${missing.join(', ')}. Open it and add values to see its plan.`
    : undefined;
}
