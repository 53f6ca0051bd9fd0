//! The slowest of what this browser ran.

import { useMemo } from 'preact/hooks';
import { href } from '../../router';
import { runs } from '../../state/history';
import { counted, duration } from '../../words';
import { operationAt } from '../query/operation';
import { explanationOf } from './Explained';
import { type Listed, Operations } from './Operations';
import { type SlowRun, slowest } from './slow';

export function Slowest() {
  const list = useMemo(() => slowest(runs.value).map(listed), [runs.value]);
  return (
    <div class="grow scroll" role="region" aria-label="Slowest operations of this browser" tabIndex={0}>
      <Operations list={list} />
      {list.length === 0 && (
        <p class="empty">
          No runs in this browser yet. <a href={href('query')}>Run an operation</a> first.
        </p>
      )}
    </div>
  );
}

function listed({ run: { id, name, query, variables, millis }, calls }: SlowRun): Listed {
  return {
    id,
    name,
    figures: counted(calls, 'run'),
    took: duration(millis),
    // An anonymous operation is listed under the name of its first field.
    explain: () => explanationOf({ query, variables, operationName: operationAt(query, 0).name && name }),
    content: { query, variables },
  };
}
