// @ts-check
// `Intl.DateTimeFormat`, and the `toLocale…` methods of dates. script/locales/dates.mjs describes the patterns.
import { charge, native, tag } from "./index.js";
import { callable, choice, commonData, defined, fields, integer, joinParts, localeData, logFallback, refuse } from "./locale.js";
import { resolveLocale, resolvedTag, reusing, supportedLocalesOf, toOptions } from "./locale.js";

/** @import { Options, Part, Served } from "./locale.js" */
/** A fixed offset has its seconds. @typedef {{ name: string, seconds?: number }} Zone */

const NUMERIC = ["numeric", "2-digit"];
const NAMED = ["narrow", "short", "long"];
const STYLES = ["full", "long", "medium", "short"];
const DATE = ["weekday", "year", "month", "day"];
const TIME = ["hour", "minute", "second", "fractionalSecondDigits"];
const DATE_DEFAULTS = { year: "numeric", month: "numeric", day: "numeric" };
const TIME_DEFAULTS = { hour: "numeric", minute: "numeric", second: "numeric" };
/** The calendar repeats after 400 years. */
const CYCLE_MS = 146_097 * 86_400_000;
/** The look-up of an offset, in turns of a loop. */
const ZONE_TURNS = 20;

/** Without the fields in `required`, a format shows `defaults`. @typedef {{ required: string[], defaults: Options, refusedStyle?: string }} Use */
/** @type {Record<string, Use>} */
const USES = {
  format: { required: [...DATE, ...TIME], defaults: DATE_DEFAULTS },
  both: { required: [...DATE, ...TIME], defaults: { ...DATE_DEFAULTS, ...TIME_DEFAULTS } },
  date: { required: DATE, defaults: DATE_DEFAULTS, refusedStyle: "timeStyle" },
  time: { required: TIME, defaults: TIME_DEFAULTS, refusedStyle: "dateStyle" },
};

class Formatter {
  /** @param {unknown} locales @param {unknown} given @param {Use} use */
  constructor(locales, given, use) {
    const options = toOptions(given);
    this.locale = resolveLocale(locales);
    this.calendar = choice(options, "calendar", ["gregory", "iso8601"]) ?? this.locale.keywords.ca ?? "gregory";
    choice(options, "numberingSystem", ["latn"]);
    const { hourCycle, usual, lists } = localeData(this.locale, "calendar");
    this.hourCycle = readHourCycle(options, this.locale) ?? hourCycle;
    this.zone = readZone(options.timeZone);
    this.wanted = readFields(options, use);
    const pattern = findPattern(this.locale, { ...this.wanted, hourCycle: this.hourCycle });
    /** The form of a literal is its text. @type {{ type: string, form: string, names?: string[] }[]} */
    this.fields = fields(pattern).map(([type, own]) => {
      const form = own ?? usual[`${type} ${this.wanted[type]}`] ?? this.wanted[type] ?? "";
      return { type, form, names: type === "literal" ? undefined : lists[form.split(":")[1]] };
    });
  }

  /** @param {unknown} date @returns {Part[]} */
  parts(date) {
    const time = new Date(date === undefined ? Date.now() : +(/** @type {number} */ (date))).getTime();
    if (Number.isNaN(time)) throw new RangeError("Invalid time value");
    charge(ZONE_TURNS);
    logFallback(this.locale);
    const offset = this.zone.seconds ?? native("zoneOffset", this.zone.name, Math.floor(time / 1000));
    const values = localFields(time, offset, this.hourCycle);
    return this.fields.map(({ type, form, names }) => {
      if (type === "literal") return { type, value: form };
      if (type === "timeZoneName") return { type, value: this.zoneName(form, time, offset) };
      if (type === "fractionalSecond") return { type, value: pad(values[type], 3).slice(0, this.wanted.fractionalSecondDigits) };
      if (names) return { type, value: names[values[type] - (type === "month" ? 1 : 0)] };
      return { type, value: form === "2-digit" ? pad(values[type] % 100, 2) : `${values[type]}` };
    });
  }

  /** @param {unknown} date */
  format(date) {
    return joinParts(this.parts(date));
  }

  /** @param {string} style @param {number} time @param {number} offset @returns {string} */
  zoneName(style, time, offset) {
    if (style === "short" || style === "long") {
      const own = commonData(`zone/${this.zone.name}`);
      /** @type {[number | null, Record<number, number>][] | null} */
      const periods = typeof own === "string" ? commonData(`zone/${own}`) : own;
      const number = periods?.findLast(([start]) => start === null || start * 1000 <= time)?.[1][offset];
      const name = number !== undefined && localeData(this.locale, `zones-${style}`)[number];
      if (name) return name;
    }
    const size = Math.abs(offset);
    const [hours, minutes, seconds] = [Math.floor(size / 3600), Math.floor(size / 60) % 60, size % 60];
    const isLong = style.startsWith("long");
    const rest = seconds ? [minutes, seconds] : minutes || isLong ? [minutes] : [];
    const prefix = localeData(this.locale, "offset-prefixes")[offset < 0 ? 1 : 0];
    return prefix + [pad(hours, isLong ? 2 : 1), ...rest.map((each) => pad(each, 2))].join(":");
  }

  resolvedOptions() {
    const { dateStyle, timeStyle, fractionalSecondDigits, timeZoneName } = this.wanted;
    const width = (/** @type {string} */ name) => this.fields.find(({ type }) => type === name)?.form.split(":")[0];
    const shown = dateStyle || timeStyle ? [] : ["weekday", "era", "year", "month", "day", "hour", "minute", "second"];
    return defined({
      locale: resolvedTag(this.locale, { ca: this.calendar, hc: this.hourCycle, nu: "latn" }),
      calendar: this.calendar,
      numberingSystem: "latn",
      timeZone: this.zone.name,
      ...(width("hour") && { hourCycle: this.hourCycle, hour12: this.hourCycle < "h2" }),
      ...Object.fromEntries(shown.map((name) => [name, width(name)])),
      ...{ fractionalSecondDigits, timeZoneName, dateStyle, timeStyle },
    });
  }
}

export const DateTimeFormat = callable(
  class DateTimeFormat {
    #formatter;
    /** @type {((date?: unknown) => string) | undefined} */
    #format;

    /** @param {unknown} [locales] @param {unknown} [options] */
    constructor(locales, options) {
      this.#formatter = new Formatter(locales, options, USES.format);
    }

    static supportedLocalesOf = supportedLocalesOf;

    get format() {
      return (this.#format ??= (date) => this.#formatter.format(date));
    }

    /** @param {unknown} [date] */
    formatToParts(date) {
      return this.#formatter.parts(date);
    }

    formatRange() {
      refuse("formatRange. Format each end");
    }

    formatRangeToParts() {
      refuse("formatRangeToParts. Format each end");
    }

    resolvedOptions() {
      return this.#formatter.resolvedOptions();
    }
  },
);

tag({ DateTimeFormat }, "Intl.");

export const toLocaleString = dateMethod(USES.both);
export const toLocaleDateString = dateMethod(USES.date);
export const toLocaleTimeString = dateMethod(USES.time);

/** @param {Use} use @returns {(date: Date, locales: unknown, options: unknown) => string} */
function dateMethod(use) {
  const formatter = reusing((locales, options) => new Formatter(locales, options, use));
  return (date, locales, options) => {
    const time = Date.prototype.getTime.call(date);
    return Number.isNaN(time) ? "Invalid Date" : formatter(locales, options).format(time);
  };
}

/** @param {Options} options @param {Served} locale */
function readHourCycle(options, locale) {
  const { hour12 } = options;
  const hourCycle = choice(options, "hourCycle", ["h11", "h12", "h23", "h24"]);
  if (hour12 === undefined) return hourCycle ?? locale.keywords.hc;
  return !hour12 ? "h23" : locale.language === "ja" ? "h11" : "h12";
}

/** @param {unknown} given @returns {Zone} */
function readZone(given = "UTC") {
  const text = `${given}`.toWellFormed();
  const offset = /^([+-])([01]\d|2[0-3])(?::?([0-5]\d))?$/.exec(text);
  if (offset) {
    const [, sign, hours, minutes = "00"] = offset;
    const seconds = Number(`${sign}1`) * (Number(hours) * 3600 + Number(minutes) * 60) || 0;
    return { name: `${seconds < 0 ? "-" : "+"}${hours}:${minutes}`, seconds };
  }
  const name = text.length <= 64 && text !== "Factory" && native("zoneName", text);
  if (!name) throw new RangeError(`"${text}" is not a time zone. Use a name of the IANA database, such as "Europe/Berlin"`);
  return name === "UTC" || commonData(`zone/${name}`) === "UTC" ? { name: "UTC", seconds: 0 } : { name };
}

/** @param {Options} options @param {Use} use @returns {Options} */
function readFields(options, { required, defaults, refusedStyle }) {
  if (options.dayPeriod !== undefined) refuse("dayPeriod. For AM and PM, use hour12");
  choice(options, "formatMatcher", ["best fit"]);
  const components = defined({
    weekday: choice(options, "weekday", NAMED),
    era: choice(options, "era", NAMED),
    year: choice(options, "year", NUMERIC),
    month: choice(options, "month", [...NUMERIC, ...NAMED]),
    day: choice(options, "day", NUMERIC),
    hour: choice(options, "hour", NUMERIC),
    minute: choice(options, "minute", NUMERIC),
    second: choice(options, "second", NUMERIC),
    fractionalSecondDigits: integer(options, "fractionalSecondDigits", 1, 3),
    timeZoneName: choice(options, "timeZoneName", ["short", "long", "shortOffset", "longOffset"]),
  });
  const { hour, minute, second, fractionalSecondDigits } = components;
  if ((fractionalSecondDigits || (hour && second)) && !(minute && second)) refuse("a time with a gap between its fields. Add minute and second");
  const styles = defined({ dateStyle: choice(options, "dateStyle", STYLES), timeStyle: choice(options, "timeStyle", STYLES) });
  if (!styles.dateStyle && !styles.timeStyle) return required.some((name) => components[name]) ? components : { ...components, ...defaults };
  const [component] = Object.keys(components);
  if (component) throw new TypeError(`${component} cannot be combined with dateStyle or timeStyle`);
  if (refusedStyle && styles[refusedStyle]) throw new TypeError(`this method does not take ${refusedStyle}`);
  return styles;
}

/** @param {Served} locale @param {Options} wanted @returns {string} */
function findPattern(locale, wanted) {
  if (wanted.dateStyle || wanted.timeStyle) return lookUp(locale, "styles", wanted);
  if (!wanted.timeZoneName && !TIME.some((name) => wanted[name])) return lookUp(locale, "dates", wanted);
  const time = { ...wanted, fractionalSecondDigits: wanted.fractionalSecondDigits && 3 };
  if (!wanted.era && !wanted.year && !wanted.month && !wanted.day) return lookUp(locale, "times", time);
  return lookUp(locale, "dates-with-time", wanted).replace("{time}", lookUp(locale, "times", { ...time, weekday: undefined }));
}

/** @param {Served} locale @param {string} table @param {Options} wanted @returns {string} */
function lookUp(locale, table, wanted) {
  const { options, patterns, index } = localeData(locale, table);
  const at = Object.entries(options).reduce((sum, [name, values]) => sum * values.length + values.indexOf(wanted[name] ?? null), 0);
  return patterns[index.charCodeAt(at) - 40];
}

/** @param {number} time @param {number} offset In seconds. @param {string} hourCycle @returns {Record<string, number>} */
function localFields(time, offset, hourCycle) {
  // Near the ends of time, the local time may lie outside the range of a Date.
  const cycles = Math.trunc(time / CYCLE_MS);
  const local = new Date(time - cycles * CYCLE_MS + offset * 1000);
  const year = local.getUTCFullYear() + cycles * 400;
  const hours = local.getUTCHours();
  const period = hourCycle < "h2" ? 12 : 24;
  return {
    era: year > 0 ? 1 : 0,
    year: year > 0 ? year : 1 - year,
    month: local.getUTCMonth() + 1,
    day: local.getUTCDate(),
    weekday: local.getUTCDay(),
    dayPeriod: hours < 12 ? 0 : 1,
    hour: hours % period || (hourCycle === `h${period}` ? period : 0),
    minute: local.getUTCMinutes(),
    second: local.getUTCSeconds(),
    fractionalSecond: local.getUTCMilliseconds(),
  };
}

/** @param {number} number @param {number} length */
function pad(number, length) {
  return `${number}`.padStart(length, "0");
}
