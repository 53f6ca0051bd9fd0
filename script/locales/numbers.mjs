// The templates of numbers, units, relative times and lists. `{number}` and `{currency}` are filled in, and `{unit=km}` is
// a part of that type and value.
import { intern } from "./dates.mjs";

const TIME_UNITS = ["year", "month", "week", "day", "hour", "minute", "second"];
const UNITS = [...TIME_UNITS, "millisecond", "byte", "kilobyte", "megabyte", "gigabyte", "terabyte", "meter", "kilometer", "mile", "gram", "kilogram"];
const WIDTHS = ["long", "short", "narrow"];
const CURRENCIES = Intl.supportedValuesOf("currency");
/** A code that no currency has, and that is thus shown as it is. */
const UNKNOWN = "QQQ";

export function currencyDigits() {
  const digits = (currency) => new Intl.NumberFormat("en", { style: "currency", currency }).resolvedOptions().maximumFractionDigits;
  return Object.fromEntries(CURRENCIES.map((currency) => [currency, digits(currency)]).filter(([, count]) => count !== 2));
}

/** The layout of plain numbers in each locale where it is not that of the next shorter tag. `digits` are its usual ones. */
export function decimalEntries(locales) {
  const decimal = (locale) => {
    const format = new Intl.NumberFormat(locale, { numberingSystem: "latn" });
    const digits = new Intl.NumberFormat(locale).resolvedOptions().numberingSystem;
    const nan = format.format(NaN);
    return { ...layout(locale, { numberingSystem: "latn" }), ...(digits !== "latn" && { digits }), ...(nan !== "NaN" && { nan }) };
  };
  const isOwn = (locale) => !locale.includes("-") || JSON.stringify(decimal(locale)) !== JSON.stringify(decimal(locale.replace(/-\w+$/, "")));
  return Object.fromEntries(locales.filter(isOwn).map((locale) => [`decimal/${locale}`, decimal(locale)]));
}

export function numberEntries(locale) {
  const compact = new Intl.NumberFormat(locale, { notation: "compact", useGrouping: false });
  const scale = (_, magnitude) => {
    const parts = compact.formatToParts(2 * 10 ** magnitude);
    return [magnitude + 1 - valueOf(parts, "integer").length, template(parts)];
  };
  return {
    decimal: layout(locale, {}),
    percent: layout(locale, { style: "percent" }),
    compact: Array.from({ length: 20 }, scale),
    ...Object.fromEntries(["code", "symbol", "narrowSymbol"].map((display) => [`currency-${display}`, currencies(locale, display)])),
    ...Object.fromEntries(WIDTHS.map((width) => [`units-${width}`, units(locale, width)])),
  };
}

export function phraseEntries(locale) {
  const separators = (type, style) => {
    const literals = (...items) => new Intl.ListFormat(locale, { type, style }).format(items).split(/\d/).slice(1, -1);
    return [`${type} ${style}`, [...literals("1", "2"), ...literals("1", "2", "3", "4")]];
  };
  return {
    lists: Object.fromEntries(["conjunction", "disjunction", "unit"].flatMap((type) => WIDTHS.map((style) => separators(type, style)))),
    ...Object.fromEntries(WIDTHS.map((style) => [`relative-${style}`, relativeTimes(locale, style)])),
  };
}

/** `signs` has the templates without a sign, with a minus and with a plus. */
function layout(locale, options) {
  const format = new Intl.NumberFormat(locale, { ...options, minimumFractionDigits: 1 });
  const signed = new Intl.NumberFormat(locale, { ...options, signDisplay: "always" });
  const large = format.formatToParts(1e9);
  return {
    signs: [large, format.formatToParts(-1), signed.formatToParts(1)].map(template),
    decimal: valueOf(large, "decimal"),
    group: valueOf(large, "group"),
    groupSize: large.filter(({ type }) => type === "integer").at(-2).value.length,
    groupMin: valueOf(format.formatToParts(options.style === "percent" ? 10 : 1000), "group") ? 1 : 2,
  };
}

/** `symbols` has `[symbol, number of its layouts]` for each currency that is not shown as an unknown one is. */
function currencies(locale, currencyDisplay) {
  const layouts = [];
  const symbols = {};
  for (const currency of [UNKNOWN, ...CURRENCIES]) {
    const options = { style: "currency", currency, currencyDisplay };
    const symbol = valueOf(new Intl.NumberFormat(locale, options).formatToParts(1), "currency");
    const both = { standard: layout(locale, options), accounting: layout(locale, { ...options, currencySign: "accounting" }) };
    const at = intern(layouts, JSON.stringify(both));
    if (at || symbol !== currency) symbols[currency] = [symbol, at];
  }
  return { layouts: layouts.map((each) => JSON.parse(each)), symbols };
}

function units(locale, unitDisplay) {
  const forms = (unit) => {
    const format = new Intl.NumberFormat(locale, { style: "unit", unit, unitDisplay });
    return plurals(locale, (count) => format.formatToParts(count));
  };
  return Object.fromEntries(UNITS.map((unit) => [unit, forms(unit)]));
}

function relativeTimes(locale, style) {
  const [always, auto] = ["always", "auto"].map((numeric) => new Intl.RelativeTimeFormat(locale, { style, numeric }));
  const forms = (unit) => {
    const named = [-2, -1, 0, 1, 2].filter((count) => auto.format(count, unit) !== always.format(count, unit));
    return {
      past: plurals(locale, (count) => always.formatToParts(-count, unit)),
      future: plurals(locale, (count) => always.formatToParts(count, unit)),
      words: Object.fromEntries(named.map((count) => [count, auto.format(count, unit)])),
    };
  };
  return Object.fromEntries([...TIME_UNITS, "quarter"].map((unit) => [unit, forms(unit)]));
}

/** The template of `other`, and that of each plural category which differs from it. */
function plurals(locale, partsOf) {
  const rules = new Intl.PluralRules(locale);
  const all = Object.fromEntries([1e6, 2.5, 5, 2, 1].map((count) => [rules.select(count), template(partsOf(count))]));
  return Object.fromEntries(Object.entries(all).filter(([category, text]) => category === "other" || text !== all.other));
}

function template(parts) {
  const field = ({ type, value }) => {
    if (["integer", "group", "decimal", "fraction"].includes(type)) return "{number}";
    return type === "literal" ? value : type === "currency" ? "{currency}" : `{${type}=${value}}`;
  };
  return parts.map(field).join("").replace(/(\{number\})+/, "{number}");
}

const valueOf = (parts, type) => parts.find((part) => part.type === type)?.value;
