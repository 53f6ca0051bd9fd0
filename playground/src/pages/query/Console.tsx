//! What the functions of an operation wrote to the console. The server sends it to admins, and to all under --dev.

import type { Body } from '../../api/http';
import { counted } from '../../words';
import './console.css';

/** A failed call has its lines in its error. */
export const logsOf = (body: Body | undefined): string[] => [
  ...(body?.extensions?.logs ?? []),
  ...(body?.errors ?? []).flatMap(fault => fault.extensions?.logs ?? []),
];

export function Console({ body }: { body: Body | undefined }) {
  const lines = logsOf(body);
  if (lines.length === 0) return null;
  return (
    <details class="console" open>
      <summary>
        Console <span class="muted">{counted(lines.length, 'line')}</span>
      </summary>
      <ol class="mono" aria-label="Console" tabIndex={0}>
        {lines.map((line, at) => (
          <li key={at}>{line}</li>
        ))}
      </ol>
    </details>
  );
}
