// @ts-check
// `Intl.Collator`, and `localeCompare`. They serve every language.
// The entry `collator/TAG` has, for each collation, the name of its order and the defaults of options.
import { charge, native, receiver, tag, toText } from "./index.js";
import { callable, choice, getCanonicalLocales, lookUp, resolvedTag, reusing, toOptions } from "./locale.js";

/** The bits of the options, as collation/mod.rs reads them. @type {Record<string, number>} */
const SENSITIVITIES = { base: 0, accent: 1, case: 2, variant: 1 | 4 };
const NUMERIC = 8;
const WITHOUT_PUNCTUATION = 32;
/** @type {Record<string, number>} */
const CASE_FIRST = { upper: 16, lower: 64, false: 0 };
/** Most comparisons end at one of the first characters. The calls that lead to a short one pay for it. */
const CHARACTERS_PER_TURN = 8;
const FREE_CHARACTERS_MAX = 64;

class Order {
  /** @param {unknown} locales @param {unknown} given */
  constructor(locales, given) {
    const options = toOptions(given);
    const { tag: found, data: collations } = lookUp("collator", locales);
    const { keywords } = found;
    this.tag = found;
    this.usage = choice(options, "usage", ["sort", "search"]) ?? "sort";
    const asked = this.usage === "search" ? [] : [readCollation(options), keywords.co];
    this.collation = asked.find((each) => each && each !== "search" && Object.hasOwn(collations, each)) ?? "default";
    const usual = collations[this.usage === "search" ? "search" : this.collation];
    this.name = usual.order;
    this.numeric = Boolean(options.numeric ?? ["", "true"].includes(keywords.kn));
    const caseKeyword = Object.hasOwn(CASE_FIRST, keywords.kf) ? keywords.kf : undefined;
    this.caseFirst = choice(options, "caseFirst", Object.keys(CASE_FIRST)) ?? caseKeyword ?? usual.caseFirst ?? "false";
    this.sensitivity = choice(options, "sensitivity", Object.keys(SENSITIVITIES)) ?? "variant";
    this.ignorePunctuation = Boolean(options.ignorePunctuation ?? usual.ignorePunctuation);
    this.bits = SENSITIVITIES[this.sensitivity] | CASE_FIRST[this.caseFirst] | (this.numeric ? NUMERIC : 0);
    this.bits |= this.ignorePunctuation ? WITHOUT_PUNCTUATION : 0;
  }

  /** @param {string} one @param {string} other @returns {number} */
  compare(one, other) {
    if (one === other) return 0;
    const length = one.length + other.length;
    if (length > FREE_CHARACTERS_MAX) charge(length / CHARACTERS_PER_TURN);
    return native("compare", one, other, this.name, this.bits);
  }

  resolvedOptions() {
    const { usage, sensitivity, ignorePunctuation, collation, numeric, caseFirst } = this;
    const locale = resolvedTag(this.tag, { co: collation, kf: caseFirst, kn: numeric });
    return { locale, usage, sensitivity, ignorePunctuation, collation, numeric, caseFirst };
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
      return getCanonicalLocales(locales).filter((each) => !lookUp("collator", each).isDefault);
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

/** @param {unknown} text @param {unknown} other @param {unknown} locales @param {unknown} options */
export function localeCompare(text, other, locales, options) {
  const chosen = locales === undefined && options === undefined ? (defaultOrder ??= order(locales, options)) : order(locales, options);
  return chosen.compare((typeof text === "string" ? text : receiver(text)).toWellFormed(), `${other}`.toWellFormed());
}

/** @param {Record<string, unknown>} options */
function readCollation({ collation }) {
  if (collation === undefined) return undefined;
  if (!/^[a-z\d]{3,8}(-[a-z\d]{3,8})*$/i.test(`${collation}`)) throw new RangeError(`"${collation}" is not a collation such as "phonebk"`);
  return `${collation}`.toLowerCase();
}
