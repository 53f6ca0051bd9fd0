// The pattern of each combination of the options of DateTimeFormat.
//
// A pattern is text with fields: `{month}` has the form that is usual for the width that was asked for, and
// `{month=2-digit}` has that form. The form `short:3` is the fourth list of names, and resolves to the width `short`.

// Where the first week of a year has at least four days. The standard has dropped `minimalDays`, but functions may read it.
const FOUR_DAY_REGIONS = ["AT", "CH", "DE", "ES", "FR", "GB", "IT", "NL", "PL", "PT", "SE"];
const NUMERIC = [null, "numeric", "2-digit"];
const NAMED = [null, "narrow", "short", "long"];
const STYLES = [null, "full", "long", "medium", "short"];
const CYCLES = ["h11", "h12", "h23", "h24"];
const DATE = { weekday: NAMED, era: NAMED, year: NUMERIC, month: [...NUMERIC, ...NAMED.slice(1)], day: NUMERIC };
const TIME = {
  weekday: NAMED,
  hourCycle: CYCLES,
  timeZoneName: [null, "short", "long", "shortOffset", "longOffset"],
  fractionalSecondDigits: [null, 3],
  hour: NUMERIC,
  minute: NUMERIC,
  second: NUMERIC,
};

/** Each of its fields has one digit, apart from the year. */
const SAMPLE = Date.UTC(2001, 1, 3, 1, 2, 3);
/** A time for each name of a field. */
const NAME_SAMPLES = {
  era: [-1e14, SAMPLE],
  month: Array.from({ length: 12 }, (_, month) => Date.UTC(2001, month, 3)),
  weekday: Array.from({ length: 7 }, (_, day) => Date.UTC(2001, 0, 7 + day)),
  dayPeriod: [SAMPLE, SAMPLE + 12 * 3_600_000],
};

const hasOnlyZone = ({ hourCycle, timeZoneName, ...others }) => !Object.keys(others).length;
/** CLDR has no patterns for these, and date-time-format.js refuses them. */
const hasGap = ({ hour, minute, second, fractionalSecondDigits }) => (fractionalSecondDigits || (hour && second)) && !(minute && second);

export function dateEntries(locale) {
  const lists = [];
  const usual = {};
  const patternOf = (options) => pattern(formatOf(locale, options), options, lists, usual);
  // The most common forms come first, and so become the usual ones.
  for (const width of NAMED.slice(1)) patternOf({ weekday: width, era: width, year: "numeric", month: width, day: "numeric" });
  for (const width of NUMERIC.slice(1)) patternOf({ year: width, month: width, day: width, hour: width, minute: width, second: width });
  const clock = { hour: "numeric", minute: "numeric" };
  const time = patternOf(clock);
  const tables = {
    dates: table(DATE, patternOf),
    "dates-with-time": table(DATE, (options) => patternOf({ ...options, ...clock }).replace(time, "{time}")),
    times: table(TIME, (options) => (hasGap(options) ? "" : hasOnlyZone(options) ? "{timeZoneName}" : patternOf(options))),
    styles: table({ hourCycle: CYCLES, dateStyle: STYLES, timeStyle: STYLES }, patternOf),
  };
  const { hourCycle } = new Intl.DateTimeFormat(locale, clock).resolvedOptions();
  const minimalDays = FOUR_DAY_REGIONS.includes(new Intl.Locale(locale).maximize().region) ? 4 : 1;
  const week = { ...new Intl.Locale(locale).getWeekInfo(), minimalDays };
  return { ...tables, calendar: { hourCycle, usual, lists: lists.map((list) => JSON.parse(list)) }, week };
}

/** `index` has a character for each combination, with the last option running fastest: 40 plus the number of its pattern. */
function table(options, patternOf) {
  let combinations = [{}];
  for (const [name, values] of Object.entries(options)) {
    combinations = combinations.flatMap((others) => values.map((value) => (value ? { ...others, [name]: value } : others)));
  }
  const patterns = [];
  const index = combinations.map((each) => String.fromCharCode(40 + intern(patterns, patternOf(each)))).join("");
  return { options, patterns, index };
}

/** A few patterns of CLDR have the year of the week by mistake, and crash `formatToParts`. The language's own is used instead. */
function formatOf(locale, options) {
  const format = new Intl.DateTimeFormat(locale, { ...options, timeZone: "UTC" });
  return format.format(Date.UTC(2033, 0, 1)).includes("32") ? formatOf(locale.split("-")[0], options) : format;
}

function pattern(format, options, lists, usual) {
  const field = ({ type, value }) => {
    if (type === "literal") return value;
    if (type === "timeZoneName" && options.timeStyle) return `{${type}=${options.timeStyle === "full" ? "long" : "short"}}`;
    if (type === "timeZoneName" || type === "fractionalSecond") return `{${type}}`;
    // The narrow names of Chinese months are digits.
    const isNumber = /^\d+$/.test(value) && !(options[type] === "narrow" && format.resolvedOptions()[type] === "narrow");
    const form = isNumber ? (value[0] === "0" ? "2-digit" : "numeric") : namedForm(format, type, lists);
    const isUsual = options[type] && (usual[`${type} ${options[type]}`] ??= form) === form;
    return isUsual ? `{${type}}` : `{${type}=${form}}`;
  };
  return format.formatToParts(SAMPLE).map(field).join("");
}

function namedForm(format, type, lists) {
  const names = NAME_SAMPLES[type].map((time) => format.formatToParts(time).find((part) => part.type === type).value);
  return `${format.resolvedOptions()[type] ?? ""}:${intern(lists, JSON.stringify(names))}`;
}

/** The position of a text in a list, to which it is added if it is new. */
export function intern(list, text) {
  const at = list.indexOf(text);
  return at < 0 ? list.push(text) - 1 : at;
}
