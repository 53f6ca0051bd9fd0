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
/** Letters and groups of letters that these languages sort in a way of their own. */
const OWN_LETTERS = {
  "cs sk cze br cy hu sq": "c ch cH Ch CH č d dd dz dzs ddzs h i cs ccs ll ly ny ö ő ř Ř z",
  "da nb nn-NO fo is kl se et": "a aa Aa AA aA å Å æ ä ø ö ð þ v w š z ž õ \u0323",
  "hr bs sr-Latn sr-ME sh sl lt lv": "d dž Dž ǆ đ lj Lj ǉ nj n č ć i y į j ė \u0307 z",
  "tr az ro vi fr-CA tl es-u-co-trad de-u-co-phonebk de-AT-u-co-phonebk": "i I ı İ ş ș ă â ắ ạ ậ o ô ö oe e é ng ñ ch ß",
  "ru uk bg mk sr be kk el iw yi ar fa ur": "a z 1 г ґ и й ї і ё ђ ѓ я α ά א ב ا آ ب ي ی \u064e",
  "hi bn ta th km my bo": "a क कं क्ष ॐ ক ক্ষ க் க ก ข เ แ า \u0e48 ๆ - ក ្ က ် ཀ \u0f71 \u0f72 ๑ १",
  "ja ja-u-co-unihan ko ko-u-co-unihan": "a か が カ ｶ ー ゝ ゞ ぁ あ 亜 一 愛 가 각 家 ㄱ 㐀 𠀀",
  "zh zh-TW zh-Hant-HK cmn zh-u-co-zhuyin zh-u-co-stroke en-u-co-emoji": "a ā ǎ ü 1 ㄅ 阿 波 重 庆 慶 长 一 龍 㐀 𠀀 😀 🌿 👍 🏽 \u200d",
};
/** From the first to the last code point. */
const BLOCKS = [[0x20, 0x24f], [0x300, 0x6ff], [0x900, 0x109f], [0x1e00, 0x2bff], [0x3000, 0x33ff], [0x3400, 0xd7a3], [0xf900, 0xfffd], [0x1f000, 0x1faff]];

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

export function plainNumbers({ options, pick }, { hasSameData }) {
  const locale = pick(hasSameData ? ["ko", "ru", "cs", "hi", "ar", "iw", "en-NZ", "de-LU", "es-AR", "sr-Latn", "zh-TW", "tlh", ["ko", "de"]] : ["ko", "en-NZ"]);
  const chosen = options(25, { useGrouping: [false], maximumFractionDigits: [1], signDisplay: ["always"] });
  const values = [pick(COUNTS), -pick(COUNTS), BigInt(pick([5, -1234, 1234567])), NaN];
  const small = [5n, -999n, 12.34, Infinity];
  const compact = { ...chosen, notation: "compact", compactDisplay: pick(["short", "long"]) };
  return [[locale, compact, `${values}`], () => [values.toLocaleString(locale, chosen), small.toLocaleString(locale, compact)]];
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

export function orders(chance) {
  const alphabet = [...chance.pick(ALPHABETS)];
  return sorting(chance, chance.pick([undefined, "en-GB", "de", "fr", "es", "fi", "pl", "sv-SE", "en-u-kn", ["tlh", "sv"]]), alphabet);
}

export function ownOrders(chance, { hasSameData }) {
  const { below, list, pick } = chance;
  const [locales, letters] = pick(Object.entries(OWN_LETTERS).slice(0, hasSameData ? undefined : 4));
  const [first, last] = pick(BLOCKS);
  const others = hasSameData ? list(6, () => String.fromCodePoint(first + below(last - first + 1))) : [];
  return sorting(chance, pick(locales.split(" ")), [...list(8, () => pick(letters.split(" "))), ...others, "a"]);
}

function sorting({ list, options, text }, locale, alphabet) {
  const words = list(8, () => text(4, alphabet));
  const chosen = {
    ...options(25, { numeric: [true], sensitivity: ["base", "accent", "case"], caseFirst: ["upper", "lower"], ignorePunctuation: [true] }),
    ...options(10, { usage: ["search"] }),
  };
  const run = () => [words.toSorted(new Intl.Collator(locale, chosen).compare), words.map((word) => word.localeCompare(words[0], locale, chosen))];
  return [[locale, chosen, words], run];
}

export function cases({ pick, text }) {
  const locale = pick([undefined, "en", "tr", "az-AZ", "de", "ko", "lt", "lit", "el", "el-GR", "hy"]);
  const input = text(6, [...pick(["iIİıßaÄΣσ և", "iIjJĮÌ\u0301\u0307\u0323", "αάηήἦῃιϊΐυύ \u0301\u0308"])]);
  return [[locale, input], () => [input.toLocaleUpperCase(locale), input.toLocaleLowerCase(locale)]];
}
