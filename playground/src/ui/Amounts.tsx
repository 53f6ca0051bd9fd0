//! The largest collections of a database, each with a bar for its number of records.

import { type Count, countText } from '../state/counts';
import './amounts.css';

const SHOWN_MAX = 8;

export interface Amount {
  name: string;
  href: string;
  size?: Count;
}

export function Amounts({ amounts }: { amounts: readonly Amount[] }) {
  const rowsOf = ({ size }: Amount) => size?.rows ?? 0;
  const most = Math.max(1, ...amounts.map(rowsOf));
  const largest = amounts.toSorted((a, b) => rowsOf(b) - rowsOf(a)).slice(0, SHOWN_MAX);
  return (
    <ul class="amounts">
      {largest.map(one => (
        <li key={one.name}>
          <a class="ellipsis" href={one.href}>
            {one.name}
          </a>
          <span>{rowsOf(one) > 0 && <i style={{ width: `${(100 * rowsOf(one)) / most}%` }} />}</span>
          <span class="number">{countText(one.size)}</span>
        </li>
      ))}
      {amounts.length > SHOWN_MAX && <li class="muted">and {amounts.length - SHOWN_MAX} more</li>}
      {amounts.length === 0 && <li class="muted">No collections yet</li>}
    </ul>
  );
}
