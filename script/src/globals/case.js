// @ts-check
// `toLocaleUpperCase` and `toLocaleLowerCase`: Unicode's rules for Turkish, Azerbaijani and Lithuanian, and ICU's for Greek.
import { receiver } from "./index.js";
import { requestedTags, withoutAlias } from "./locale.js";

/** A Greek letter with the marks that Greek capitals lose or change. */
const GREEK_LETTER = /((?=\p{Cased})(?![\u03e2-\u03ef])[\u0370-\u03ff\u1f00-\u1fff\u2126])([\u0300-\u0304\u0306\u0308\u0311\u0313\u0314\u0342-\u0345]*)/gu;
const GREEK_ACCENT = /[\u0300-\u0303\u0311\u0342\u0344]/;
const DIAERESIS = /[\u0308\u0344]/;
const INSIDE_WORD = /(?<=(?!\p{Case_Ignorable})\p{Cased}\p{Case_Ignorable}*)/uy;
const BEFORE_LETTER = /\p{Case_Ignorable}*(?!\p{Case_Ignorable})\p{Cased}/uy;

/** What languages change before the common mapping. @type {Record<string, Record<string, (text: string) => string>>} */
const OWN_CASE = {
  upper: { az: turkicUpper, el: greekUpper, lt: lithuanianUpper, tr: turkicUpper },
  lower: { az: turkicLower, lt: lithuanianLower, tr: turkicLower },
};

/** @param {unknown} text @param {unknown} locales */
export function toLocaleUpperCase(text, locales) {
  return prepareCase(receiver(text), locales, "upper").toUpperCase();
}

/** @param {unknown} text @param {unknown} locales */
export function toLocaleLowerCase(text, locales) {
  return prepareCase(receiver(text), locales, "lower").toLowerCase();
}

/** @param {string} text @param {unknown} locales @param {string} direction */
function prepareCase(text, locales, direction) {
  const own = locales === undefined ? undefined : OWN_CASE[direction][withoutAlias(requestedTags(locales)[0]).language];
  return own ? own(text) : text;
}

/** @param {string} text */
function turkicUpper(text) {
  return text.replaceAll("i", "İ");
}

/** @param {string} text */
function turkicLower(text) {
  return text.replace(/I\p{M}*/gu, (letter) => (withoutDot(letter) === letter ? `ı${letter.slice(1)}` : withoutDot(letter))).replaceAll("İ", "i");
}

/** @param {string} text */
function lithuanianUpper(text) {
  return text.replace(/\p{Soft_Dotted}\p{M}+/gu, withoutDot);
}

/** An i keeps its dot below an accent. @param {string} text */
function lithuanianLower(text) {
  const dotted = text.replace(/([IJĮ])(\p{M}+)/gu, (whole, letter, marks) => (firstAbove(marks) < 0 ? whole : `${letter}\u0307${marks}`));
  return dotted.replace(/[ÌÍĨ]/g, (letter) => `I\u0307${letter.normalize("NFD")[1]}`);
}

/** A letter with marks, without the dot if that is its first mark above. @param {string} letter */
function withoutDot(letter) {
  const [base, ...marks] = letter;
  const at = firstAbove(marks);
  return marks[at] === "\u0307" ? base + marks.toSpliced(at, 1).join("") : letter;
}

/** The place of the first mark above the letter, or -1. @param {Iterable<string>} given */
function firstAbove(given) {
  const marks = [...given];
  // Normalization shows the combining class: it orders marks by it. That of U+0334 is the lowest, and that of U+0301 is "above".
  const swaps = (/** @type {string} */ pair) => pair.normalize("NFD") !== [...pair].map((mark) => mark.normalize("NFD")).join("");
  const at = marks.findIndex((mark) => !swaps(`\u0301${mark}`) && !swaps(`${mark}\u0301`));
  return at >= 0 && swaps(`${marks[at]}\u0334`) ? at : -1;
}

/** Capitals have no accents, but for the word ή. A vowel that thus would join the one before it gets a diaeresis. @param {string} text */
function greekUpper(text) {
  let afterAccent = { at: -1, isComposed: false };
  return text.replace(GREEK_LETTER, (whole, letter, marks, at) => {
    const [base, ...parts] = letter.normalize("NFD");
    const [upper, own] = [base.toUpperCase(), parts.join("")];
    const hasAccent = GREEK_ACCENT.test(own + marks);
    const isParted = afterAccent.at === at && /[ΙΥ]/.test(upper);
    const isComposed = DIAERESIS.test(own) || (isParted && afterAccent.isComposed);
    const hasDiaeresis = isParted || DIAERESIS.test(own + marks);
    const iotas = (own + marks).match(/\u0345/g)?.join("") ?? "";
    if (/[ΑΕΗΙΟΥΩ]/.test(upper) && hasAccent && !isComposed) {
      afterAccent = { at: at + whole.length, isComposed: GREEK_ACCENT.test(own) };
    }
    if (upper === "Η" && hasAccent && !iotas && !isAt(INSIDE_WORD, text, at) && !isAt(BEFORE_LETTER, text, at + whole.length)) {
      const diaeresis = hasDiaeresis ? "\u0308" : "";
      return GREEK_ACCENT.test(own) ? `Ή${diaeresis}` : `Η${diaeresis}\u0301`;
    }
    const parted = hasDiaeresis ? `${upper}\u0308` : upper;
    return (isComposed && /[ΙΥ]/.test(upper) ? parted.normalize() : parted) + iotas;
  });
}

/** @param {RegExp} sticky @param {string} text @param {number} at */
function isAt(sticky, text, at) {
  sticky.lastIndex = at;
  return sticky.test(text);
}
