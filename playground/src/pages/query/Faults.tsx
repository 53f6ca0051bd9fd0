//! The errors of an operation, with links to their places in the text and in the result.

import type { GraphQLFault } from '../../api/errors';
import { manualHref } from '../../router';
import { Prose } from '../../ui/Prose';
import { Stack } from '../../ui/Stack';

interface FaultsProps {
  faults: GraphQLFault[];
  onPlace(line: number, column: number): void;
  onPath?(path: (string | number)[]): void;
}

export function Faults({ faults, onPlace, onPath }: FaultsProps) {
  return (
    <ul class="errors" aria-label="Errors" role="list" tabIndex={0}>
      {faults.map((fault, at) => {
        const place = fault.locations?.[0];
        const path = fault.path;
        return (
          <li key={at}>
            {fault.extensions?.code && <b class="bad mono">{fault.extensions.code}</b>}
            {fault.extensions?.code === 'REJECTED' && <code class="mono">{fault.extensions.reason}</code>}
            <span>
              <Prose text={fault.message} />
            </span>
            {place && (
              <button type="button" class="link" onClick={() => onPlace(place.line, place.column)}>
                line {place.line}, column {place.column}
              </button>
            )}
            {onPath && path && path.length > 0 && (
              <button type="button" class="link mono" onClick={() => onPath(path)}>
                {path.join('.')}
              </button>
            )}
            {fault.extensions?.code && <a href={manualHref(fault.extensions.code)}>Read about this error</a>}
            <Stack frames={fault.extensions?.stack} />
          </li>
        );
      })}
    </ul>
  );
}
