//! A time as every page shows it. The exact moment, and the version if it is one, are in its tooltip.

import { clockText, isVersion, millisOf, momentOf, type Precision, shifted, timeText, type When } from '../moment';

interface Props {
  of: When;
  precision?: Precision;
  /** Leaves out the day if that is today. */
  short?: boolean;
}

export function Time({ of, precision = 'second', short }: Props) {
  const moment = momentOf(of);
  if (Number.isNaN(millisOf(moment))) return <span>{moment}</span>;
  const exact = shifted(moment, 0);
  return (
    <time
      dateTime={new Date(millisOf(moment)).toISOString()}
      title={isVersion(moment) ? `${exact}, version ${moment}` : exact}
    >
      {short && precision !== 'day' ? clockText(of, precision) : timeText(of, precision)}
    </time>
  );
}
