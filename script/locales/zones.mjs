// The names of time zones. A zone has periods, `[start in seconds, { offset in seconds: number of a name }]`, and each
// locale has a list of short and of long names. Where there is no name, the offset is shown.
import { readFileSync } from "node:fs";
import { intern } from "./dates.mjs";

const DAY_S = 86_400;
const SAMPLES_S = [];
for (let time = Date.UTC(1900, 0) / 1000; time < Date.UTC(2038, 0) / 1000; time += (time < -400 * DAY_S ? 91 : 20) * DAY_S) SAMPLES_S.push(time);

export function zoneEntries(locales) {
  const common = { zones: Intl.supportedValuesOf("timeZone") };
  const names = [];
  const database = readFileSync("/usr/share/zoneinfo/tzdata.zi", "utf8");
  const zones = [...database.matchAll(/^(?:Z|L \S+) (\S+)/gm)].map(([, zone]) => zone).filter((zone) => zone !== "Factory");
  for (const zone of new Set(["UTC", ...common.zones, ...zones.sort()])) {
    const { timeZone } = new Intl.DateTimeFormat("en", { timeZone: zone }).resolvedOptions();
    const namers = timeZone === zone && locales.flatMap((locale) => ["short", "long"].map((style) => namer(locale, zone, style)));
    const numberAt = (time) => intern(names, JSON.stringify(namers.map((name) => name(time)).map((name) => (isOffset(name) ? "" : name))));
    common[`zone/${zone}`] = namers ? periods(zone, numberAt) : timeZone;
  }
  const column = (at) => names.map((row) => JSON.parse(row)[at]);
  const of = (locale) => ({
    "zones-short": column(2 * locales.indexOf(locale)),
    "zones-long": column(2 * locales.indexOf(locale) + 1),
    "offset-prefixes": ["Etc/GMT-1", "Etc/GMT+1"].map((zone) => namer(locale, zone, "shortOffset")(0).slice(0, -1)),
  });
  return { common, of };
}

/** A period ends where one of its offsets gets another name. */
function periods(zone, numberAt) {
  const [offsetFormat, nameFormat] = ["longOffset", "long"].map((timeZoneName) => new Intl.DateTimeFormat("en", { timeZone: zone, timeZoneName }));
  const stateAt = (time) => [offsetFormat, nameFormat].map((format) => format.format(time * 1000).split(", ")[1]);
  const found = [[null, {}]];
  let seen = new Map();
  for (const [at, time] of SAMPLES_S.entries()) {
    const [offset, name] = stateAt(time);
    if (seen.get(offset) === name) continue;
    if (seen.has(offset)) {
      found.push([firstTime(SAMPLES_S[at - 1], time, (each) => String(stateAt(each)) === String([offset, name])), {}]);
      seen = new Map();
    }
    seen.set(offset, name);
    if (!isOffset(name)) found.at(-1)[1][seconds(offset)] = numberAt(time);
  }
  return found;
}

function firstTime(before, after, holds) {
  if (after - before <= 1) return after;
  const middle = Math.floor((before + after) / 2);
  return holds(middle) ? firstTime(before, middle, holds) : firstTime(middle, after, holds);
}

function namer(locale, timeZone, timeZoneName) {
  const format = new Intl.DateTimeFormat(locale, { timeZone, timeZoneName });
  return (time) => format.formatToParts(time * 1000).find(({ type }) => type === "timeZoneName").value;
}

const isOffset = (name) => /^(GMT|UTC)\W\d/.test(name);

function seconds(offset) {
  const [hours = 0, minutes = 0, rest = 0] = offset.match(/\d+/g) ?? [];
  return (offset.includes("-") ? -1 : 1) * (hours * 3600 + minutes * 60 + Number(rest));
}
