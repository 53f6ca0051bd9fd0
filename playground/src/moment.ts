//! A moment in a database's past: a commit version (microseconds since 1970, as digits) or an ISO 8601 time.

export const isVersion = (moment: string): boolean => /^\d{16}$/.test(moment);

export const millisOf = (moment: string): number =>
  isVersion(moment) ? Math.floor(Number(moment) / 1_000) : Date.parse(moment);

/** `2026-12-01 09:00:00.000`, in the browser's time zone. */
export function localTime(moment: string): string {
  const millis = millisOf(moment);
  const offset = new Date(millis).getTimezoneOffset() * 60_000;
  return new Date(millis - offset).toISOString().slice(0, -1).replace('T', ' ');
}

/** Reads a version or a time. A time without an offset is local. */
export function parseMoment(input: string): string | undefined {
  const text = input.trim();
  if (isVersion(text)) return text;
  const [, day, time = '00:00', zone = ''] = /^(\d{4}-\d\d-\d\d)(?:[ T]([\d:.]+)(Z|[+-]\d\d:\d\d)?)?$/.exec(text) ?? [];
  const date = new Date(`${day}T${time}${zone}`);
  // `Date` turns 30 February into a day in March.
  if (!day || Number.isNaN(date.getTime()) || !new Date(day).toISOString().startsWith(day)) return undefined;
  // The time of a commit has microseconds, which `Date` would round to before that commit.
  return date.toISOString().replace('Z', `${/\.\d{3}(\d{1,3})/.exec(time)?.[1] ?? ''}Z`);
}
