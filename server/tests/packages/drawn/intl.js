// Draws for `Intl` and the `toLocale…` methods. They leave out what editions of ECMA-402 answer differently, such as `hour12`.

const NUMERIC = ["numeric", "2-digit"];
const WIDTHS = ["long", "short", "narrow"];
const STYLES = ["full", "long", "medium", "short"];
const CYCLES = ["h11", "h12", "h23", "h24"];
const TIME_UNITS = ["year", "month", "week", "day", "hour", "minute", "second"];
const CURRENCIES = ["USD", "EUR", "eur", "GBP", "JPY", "CHF", "CAD", "AUD", "INR", "BRL", "SEK", "PLN", "CNY", "MXN", "KWD", "XYZ"];
const COUNTS = [0, 1, 2, 3, 5, 8, 11, 12, 21, 22, 80, 101, 112, 1000, 1e6, 2e6, 0.5, 1.5, 1.01, 12345.678];
const ROUNDING_MODES = ["ceil", "floor", "expand", "trunc", "halfCeil", "halfFloor", "halfExpand", "halfTrunc", "halfEven"];
const ALPHABETS = ["aAbBzZ", "aäÄåáàâbzZæöø", "oOöÖøœeéEÉèê", "sSßśšt", "nNñÑńo", "cCćçhHlłLŁzźż", "uüUÜvwyY", "0012 9.-_a", "aA .,-'$€+🌿😀", "еЕёЁиИйЙяa", "αΑάβσςΣω", "かカがあ一中가a"];

/** A time in the years whose rules no release of the time zone database has changed for long. */
const time = ({ below, pick }) => Date.UTC(2000 + below(20), below(12), 1 + below(31), pick([0, 12, below(24)]), below(60), below(60), below(1000));

export function dates(chance, { locales, zones, zoneStyles }) {
  const { options, pick } = chance;
  const date = { weekday: WIDTHS, year: NUMERIC, month: [...NUMERIC, ...WIDTHS], day: NUMERIC };
  const clock = { hour: NUMERIC, minute: NUMERIC, second: NUMERIC };
  const fields = { ...options(pick([0, 50, 90]), date), ...options(pick([0, 50, 90]), clock), ...options(15, { era: WIDTHS }) };
  if (fields.hour && fields.second) Object.assign(fields, { minute: pick(NUMERIC) }, options(30, { fractionalSecondDigits: [1, 2, 3] }));
  const styles = options(70, { dateStyle: STYLES, timeStyle: zoneStyles.includes("long") ? STYLES : STYLES.slice(2) });
  const chosen = { ...pick([fields, fields, { ...fields, timeZoneName: pick(zoneStyles) }, styles]), ...options(30, { hourCycle: CYCLES }), timeZone: pick(zones) };
  // Node crashes on a Swiss pattern with an era.
  const [locale, at] = [pick(locales.filter((each) => each !== "de-CH" || !chosen.era)), time(chance)];
  const run = () => {
    const format = new Intl.DateTimeFormat(locale, chosen);
    const parts = format.formatToParts(at);
    // Node's `resolvedOptions` takes letters in a pattern's literal text for fields.
    const hasWords = parts.some(({ type, value }) => type === "literal" && /[a-z]/i.test(value));
    return [format.format(at), parts, hasWords || format.resolvedOptions()];
  };
  return [[locale, chosen, at], run];
}

export function dateMethods(chance, { locales, zones }) {
  const { options, pick } = chance;
  const method = pick(["toLocaleString", "toLocaleDateString", "toLocaleTimeString"]);
  const chosen = options(20, { month: WIDTHS, hour: NUMERIC, dateStyle: ["medium"], timeStyle: ["short"] });
  const [at, timeZone] = pick([[time(chance), pick(zones)], [time(chance)], [pick([NaN, -1e14, 8.64e15, -8.64e15]), "Etc/GMT-14"]]);
  const values = pick([[], [pick([...locales, "default"])], [[pick(locales), "de"], { ...chosen, timeZone }]]);
  return [[method, at, values], () => new Date(at)[method](...values)];
}

export function offsets(chance, { zones }) {
  const [timeZone, at] = [chance.pick(zones), time(chance)];
  return [[timeZone, at], () => new Date(at).toLocaleString("en-US", { timeZone: timeZone.toLowerCase() })];
}

export function numbers({ below, options, pick, text }, { locales }) {
  const style = pick([
    {},
    { style: "percent" },
    { notation: "compact" },
    { style: "currency", currency: pick(CURRENCIES) },
    { style: "currency", currency: pick(CURRENCIES), ...options(60, { currencyDisplay: ["code", "narrowSymbol"], currencySign: ["accounting"] }) },
    { style: "unit", unit: pick([...TIME_UNITS, "megabyte", "kilometer"]), unitDisplay: pick(WIDTHS) },
  ]);
  const places = below(3);
  const digits = pick([
    {},
    options(50, { minimumFractionDigits: [0, 1, 2, 4], maximumFractionDigits: [0, 1, 2, 5] }),
    options(50, { minimumSignificantDigits: [1, 3], maximumSignificantDigits: [1, 3, 6] }),
    { minimumFractionDigits: places, maximumFractionDigits: places, roundingIncrement: pick([5, 10, 25]) },
    { maximumFractionDigits: places, maximumSignificantDigits: 3, roundingPriority: pick(["morePrecision", "lessPrecision"]) },
  ]);
  const others = options(20, {
    minimumIntegerDigits: [2, 5],
    roundingMode: ROUNDING_MODES,
    signDisplay: ["always", "never", "exceptZero", "negative"],
    useGrouping: [false, true, "min2"],
  });
  const decimal = `${pick(["", "-"])}${below(10)}${text(pick([2, 5, 12]), "0123456789")}.${text(4, "0059")}`;
  const rare = [-0, 1e21, 1e-7, 999_999.5, 1.005, ...(style.currency ? [] : [NaN, -Infinity])];
  const value = pick([decimal, Number(decimal), Number(decimal) / 1000, BigInt(decimal.split(".")[0]), pick(COUNTS), pick(rare)]);
  const [locale, chosen] = [pick(locales), { ...style, ...digits, ...others }];
  return [[locale, chosen, typeof value, `${value}`], () => [new Intl.NumberFormat(locale, chosen).formatToParts(value), [value, null].toLocaleString(locale, chosen)]];
}

export function phrases({ list, options, pick }, { locales }) {
  const [locale, count, unit] = [pick(locales), pick(COUNTS) * pick([1, -1]), pick([...TIME_UNITS, "quarter", "days"])];
  const relative = options(60, { style: WIDTHS, numeric: ["auto"] });
  const plural = options(40, { type: ["ordinal"], minimumFractionDigits: [1] });
  const [items, joined] = [list(5, () => pick(["Ana", "Iris", "hielo", "Otto", "8"])), options(60, { style: WIDTHS, type: ["disjunction", "unit"] })];
  const run = () => [
    new Intl.RelativeTimeFormat(locale, relative).formatToParts(count, unit),
    new Intl.PluralRules(locale, plural).select(count),
    new Intl.ListFormat(locale, joined).formatToParts(items),
  ];
  return [[locale, count, unit, relative, plural, items, joined], run];
}

export function orders({ list, options, pick, text }) {
  const alphabet = [...pick(ALPHABETS)];
  const words = list(8, () => text(4, alphabet));
  const locale = pick([undefined, "en-GB", "de", "fr", "es", "fi", "pl", "sv-SE", "en-u-kn"]);
  const chosen = options(25, { numeric: [true], sensitivity: ["base", "accent", "case"], caseFirst: ["upper", "lower"], ignorePunctuation: [true] });
  const run = () => [words.toSorted(new Intl.Collator(locale, chosen).compare), words.map((word) => word.localeCompare(words[0], locale, chosen))];
  return [[locale, chosen, words], run];
}

export function cases({ pick, text }) {
  const [locale, input] = [pick([undefined, "en", "tr", "az-AZ", "de", "ko"]), text(6, [..."iIİıßaÄΣσ "])];
  return [[locale, input], () => [input.toLocaleUpperCase(locale), input.toLocaleLowerCase(locale)]];
}
