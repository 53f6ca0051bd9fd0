// @ts-check
// `Intl.Collator`, and the methods of strings that take a locale. These serve every language, as far as they can do so exactly.
import { charge, native, tag, toText } from "./index.js";
import { callable, choice, commonData, getCanonicalLocales, hasKnownKeywords, refuse } from "./locale.js";
import { requestedTags, resolvedTag, reusing, toOptions } from "./locale.js";

/** @import { Tag } from "./locale.js" */

/** The bits of the options, as collation.rs reads them. @type {Record<string, number>} */
const SENSITIVITIES = { base: 0, accent: 1, case: 2, variant: 1 | 4 };
const NUMERIC = 8;
const CAPITALS_FIRST = 16;
const WITHOUT_PUNCTUATION = 32;
/** Most comparisons end at one of the first characters. The calls that lead to a short one pay for it. */
const CHARACTERS_PER_TURN = 8;
const FREE_CHARACTERS_MAX = 64;

/** The texts whose case a language changes in a way of its own, which is not served. @type {Record<string, Record<string, RegExp>>} */
const OWN_CASE = {
  upper: { el: /[\p{Script=Greek}][\u0300-\u036f]/u, hy: /\u0587/, lt: /\u0307/ },
  lower: { lt: /[IJ][\u0323-\u0333]*[\u0300-\u0314]/ },
};

class Order {
  /** @param {unknown} locales @param {unknown} given */
  constructor(locales, given) {
    const options = toOptions(given);
    this.tag = requestedTags(locales)[0];
    if (!hasKnownKeywords(this.tag)) refuse(`the locale "${this.tag.text}"`);
    choice(options, "usage", ["sort"]);
    choice(options, "collation", ["default"]);
    const { keywords, language } = this.tag;
    this.numeric = Boolean(options.numeric ?? (keywords.kn ?? "false") !== "false");
    const usualCase = commonData("capitals-first").includes(language) ? "upper" : "false";
    this.caseFirst = choice(options, "caseFirst", ["upper", "lower", "false"]) ?? keywords.kf ?? usualCase;
    this.sensitivity = choice(options, "sensitivity", Object.keys(SENSITIVITIES)) ?? "variant";
    this.ignorePunctuation = Boolean(options.ignorePunctuation);
    this.bits = SENSITIVITIES[this.sensitivity] | (this.numeric ? NUMERIC : 0) | (this.caseFirst === "upper" ? CAPITALS_FIRST : 0);
    this.bits |= this.ignorePunctuation ? WITHOUT_PUNCTUATION : 0;
    this.patterns = commonTexts(this.tag);
  }

  /** @param {string} one @param {string} other @returns {number} */
  compare(one, other) {
    if (one === other) return 0;
    if (this.patterns && !this.patterns.some((pattern) => pattern.test(one) && pattern.test(other))) {
      refuse(`the alphabetical order of "${this.tag.text}" for these texts. Without a locale, you get the order that most languages share`);
    }
    const length = one.length + other.length;
    if (length > FREE_CHARACTERS_MAX) charge(length / CHARACTERS_PER_TURN);
    return native("compare", one, other, this.tag.language, this.bits);
  }

  resolvedOptions() {
    const { sensitivity, ignorePunctuation, numeric, caseFirst } = this;
    const locale = resolvedTag(this.tag, { kf: caseFirst, kn: numeric });
    return { locale, usage: "sort", sensitivity, ignorePunctuation, collation: "default", numeric, caseFirst };
  }
}

export const Collator = callable(
  class Collator {
    #order;
    /** @type {((one: unknown, other: unknown) => number) | undefined} */
    #compare;

    /** @param {unknown} [locales] @param {unknown} [options] */
    constructor(locales, options) {
      this.#order = new Order(locales, options);
    }

    /** @param {unknown} locales */
    static supportedLocalesOf(locales) {
      return getCanonicalLocales(locales).filter((each) => requestedTags(each).every((tag) => hasKnownKeywords(tag) && !commonTexts(tag)));
    }

    get compare() {
      return (this.#compare ??= (one, other) => this.#order.compare(toText(one), toText(other)));
    }

    resolvedOptions() {
      return this.#order.resolvedOptions();
    }
  },
);

tag({ Collator }, "Intl.");

const order = reusing((locales, options) => new Order(locales, options));
/** @type {Order | undefined} */
let defaultOrder;
/** @type {Map<string[], RegExp[]>} */
const compiled = new Map();

/** @param {unknown} text @param {unknown} other @param {unknown} locales @param {unknown} options */
export function localeCompare(text, other, locales, options) {
  const chosen = locales === undefined && options === undefined ? (defaultOrder ??= order(locales, options)) : order(locales, options);
  return chosen.compare((typeof text === "string" ? text : receiver(text)).toWellFormed(), `${other}`.toWellFormed());
}

/** @param {unknown} given @param {unknown} locales */
export function toLocaleUpperCase(given, locales) {
  const text = receiver(given);
  return (isTurkic(text, locales, "upper") ? text.replaceAll("i", "İ") : text).toUpperCase();
}

/** @param {unknown} given @param {unknown} locales */
export function toLocaleLowerCase(given, locales) {
  const text = receiver(given);
  return (isTurkic(text, locales, "lower") ? text.replace(/İ|I\u0307/g, "i").replaceAll("I", "ı") : text).toLowerCase();
}

/** Whether the language has two letters i. @param {string} text @param {unknown} locales @param {string} direction */
function isTurkic(text, locales, direction) {
  if (locales === undefined) return false;
  const [{ language }] = requestedTags(locales);
  if (OWN_CASE[direction][language]?.test(text.normalize("NFD"))) refuse(`the ${direction} case of "${language}" for this text`);
  return language === "tr" || language === "az";
}

/** If a language's own order is not served, the patterns of the texts for which it is the common one. @param {Tag} tag */
function commonTexts({ language, region }) {
  const rule = commonData(`collation/${language}-${region}`) ?? commonData(`collation/${language}`);
  if (!Array.isArray(rule)) return undefined;
  if (!compiled.has(rule)) compiled.set(rule, rule.map((pattern) => new RegExp(pattern, "u")));
  return compiled.get(rule);
}

/** @param {unknown} value */
function receiver(value) {
  if (value === undefined || value === null) throw new TypeError(`a method of strings was called on ${value}`);
  return `${value}`;
}
