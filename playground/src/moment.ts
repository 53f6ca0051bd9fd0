//! A moment in a database's past: a commit version (microseconds since 1970, as digits) or an ISO 8601 time.

export const isVersion = (moment: string): boolean => /^\d{16}$/.test(moment);

export const millisOf = (moment: string): number =>
  isVersion(moment) ? Math.floor(Number(moment) / 1_000) : Date.parse(moment);

/** The three digits after the milliseconds, which `Date` drops. */
const microDigitsOf = (moment: string): string =>
  isVersion(moment) ? moment.slice(-3) : (/\.\d{3}(\d{1,3})/.exec(moment)?.[1] ?? '').padEnd(3, '0');

export const microsOf = (moment: string): number => millisOf(moment) * 1_000 + Number(microDigitsOf(moment));

/** The time in UTC that is so many milliseconds later, to the microsecond. */
export const shifted = (moment: string, millis: number): string =>
  new Date(millisOf(moment) + millis).toISOString().replace('Z', `${microDigitsOf(moment)}Z`);

/**
 * `2026-12-01 09:00:00.000000`, in the browser's time zone. `parseMoment` reads it back as the same moment, so a time that
 * the zone cannot name, as in the hour that repeats in autumn, is shown in UTC.
 */
export function localTime(moment: string): string {
  const millis = millisOf(moment);
  const local = shifted(moment, -new Date(millis).getTimezoneOffset() * 60_000).slice(0, -1);
  const isReadBack = millisOf(parseMoment(local) ?? '') === millis;
  return (isReadBack ? local : shifted(moment, 0)).replace('T', ' ');
}

/** A version, an ISO 8601 time, or milliseconds since 1970. */
export type When = string | number;

export const momentOf = (when: When): string => (typeof when === 'number' ? new Date(when).toISOString() : when);

const LENGTHS = { day: 10, second: 19, millisecond: 23 };
export type Precision = keyof typeof LENGTHS;

/** The one form in which the page shows a time: `2026-12-01 09:00:00`, in the browser's time zone. */
export function timeText(when: When, precision: Precision = 'second'): string {
  const millis = millisOf(momentOf(when));
  if (Number.isNaN(millis)) return String(when);
  const local = new Date(millis - new Date(millis).getTimezoneOffset() * 60_000);
  return local.toISOString().slice(0, LENGTHS[precision]).replace('T', ' ');
}

/** The same without the day, if that is today: for logs, axes and footers. */
export function clockText(when: When, precision: Exclude<Precision, 'day'> = 'second'): string {
  const text = timeText(when, precision);
  return text.startsWith(timeText(Date.now(), 'day')) ? text.slice(LENGTHS.day + 1) : text;
}

/** Reads a version or a time. A time without an offset is local; one without a date is on the day of `near`. */
export function parseMoment(input: string, near?: string): string | undefined {
  const text = input.trim();
  if (isVersion(text)) return text;
  if (near && /^\d\d:/.test(text)) return parseMoment(`${localTime(near).slice(0, 10)} ${text}`);
  const [, day, time = '00:00', zone = ''] = /^(\d{4}-\d\d-\d\d)(?:[ T]([\d:.]+)(Z|[+-]\d\d:\d\d)?)?$/.exec(text) ?? [];
  const date = new Date(`${day}T${time}${zone}`);
  // `Date` turns 30 February into a day in March.
  if (!day || Number.isNaN(date.getTime()) || !new Date(day).toISOString().startsWith(day)) return undefined;
  // It also moves a local time that the clocks skip in spring by an hour. A day without a time begins whenever it does.
  const isSkipped = !zone && text !== day && timeText(date.getTime()).slice(11, 16) !== time.slice(0, 5);
  if (isSkipped) return undefined;
  // The time of a commit has microseconds, which `Date` would round to before that commit.
  return date.toISOString().replace('Z', `${/\.\d{3}(\d{1,3})/.exec(time)?.[1] ?? ''}Z`);
}
