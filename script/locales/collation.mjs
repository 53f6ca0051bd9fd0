// The order of characters. collation.rs describes the lines of the table.

/** The languages whose own letters the table has. None of them treats a pair of letters as one. */
const TAILORED = ["es", "fi", "pl", "sv"];
/** Stands for an accent that no combining mark has. */
const OTHER_MARK = "\u{10ffff}";
/** Keeps two characters from being read as one, and has no weight itself. */
const SEPARATOR = "\u034f";
/** The rank of a plain capital. */
const CAPITAL = 64;

const range = (first, last) => Array.from({ length: last - first + 1 }, (_, at) => String.fromCodePoint(first + at));
const pairsOf = (letters) => letters.flatMap((first) => letters.map((second) => first + second));
const hex = (text) => [...text].map((each) => each.codePointAt(0).toString(16)).join("+");
const comparers = (locale) => ["base", "accent", "variant"].map((sensitivity) => new Intl.Collator(locale, { sensitivity }).compare);
const [base, accent, variant] = comparers("en");
const LETTERS = range(0x61, 0x7a);
const PAIRS = pairsOf(LETTERS);
const LATIN = range(0xc0, 0x17f).filter((each) => /\p{L}/u.test(each));

export function collationTable() {
  const [primaries, marks, variants] = [[], [], []];
  for (const item of items().sort(variant)) {
    const isMark = base(item, "") === 0;
    const like = variant(item, "") === 0 ? "" : isMark ? [marks.at(-1)].find((mark) => mark && !accent(item, mark)) : letters(item, primaries.at(-1));
    if (like === undefined) (isMark ? marks : primaries).push(item);
    else variants.push([item, like]);
  }
  const counts = new Map();
  const variantLine = ([item, like]) => {
    const [first = "", ...rest] = like;
    const isCapital = first !== first.toUpperCase() && !accent(item, like) && variant(item, first.toUpperCase() + rest.join("")) >= 0;
    const accented = withAccent(item, like, marks);
    const key = `${accented} ${isCapital || /\p{Lu}/u.test(item)}`;
    counts.set(key, (counts.get(key) ?? 0) + 1);
    const rank = key.endsWith("true") ? CAPITAL - 1 + counts.get(key) : Math.min(counts.get(key), CAPITAL - 1);
    return `variant ${hex(item)} ${rank} ${hex(accented)}`.trim();
  };
  return [
    ...rows("letters", runs(primaries)),
    ...rows("marks", [...marks, OTHER_MARK].map(hex)),
    ...variants.map(variantLine),
    ...TAILORED.flatMap(tailoring),
  ];
}

/** The characters that remain after canonical decomposition, and the decompositions that are letters of their own. */
function items() {
  const assigned = [...range(0, 0xd7ff), ...range(0xf900, 0xffff), ...range(0x1f000, 0x1faff)];
  const decomposed = assigned.filter((each) => !/[\p{Cn}\p{Unified_Ideograph}\uac00-\ud7a3]/u.test(each)).map((each) => each.normalize("NFD"));
  const isItem = ([first, second, third]) => (second ? !third && base(first + second, first + SEPARATOR + second) : !/\p{Unified_Ideograph}/u.test(first));
  return [...new Set(decomposed)].filter(isItem);
}

/** The letters that an item sorts as, unless it is a letter of its own. */
function letters(item, previous = "") {
  const plain = item.normalize("NFKD").toLowerCase();
  const isExpanded = plain !== item && ([...plain].length > [...item].length || /\p{Unified_Ideograph}/u.test(plain));
  const candidates = [...(isExpanded ? [plain] : []), ...(/[\p{Script=Latin}\p{Script=Inherited}]/u.test(item) ? PAIRS : []), previous];
  return candidates.find((candidate) => base(item, candidate) === 0);
}

function withAccent(item, like, marks) {
  const [first, ...rest] = like;
  const marked = (mark) => first + mark + rest.join("");
  return accent(item, like) === 0 ? like : marked(marks.find((mark) => accent(item, marked(mark)) === 0) ?? OTHER_MARK);
}

function runs(primaries) {
  const found = [];
  for (const item of primaries) {
    const run = found.at(-1);
    const follows = run && [...item].length === 1 && [...run[1]].length === 1 && item.codePointAt(0) === run[1].codePointAt(0) + 1;
    if (follows) run[1] = item;
    else found.push([item, item]);
  }
  return found.map(([first, last]) => (first === last ? hex(first) : `${hex(first)}-${hex(last)}`));
}

const rows = (kind, words) => Array.from({ length: Math.ceil(words.length / 16) }, (_, row) => [kind, ...words.slice(16 * row, 16 * row + 16)].join(" "));

/** The small letters that a language puts at another place of the alphabet. */
function tailoring(language) {
  const [ownBase, , ownVariant] = comparers(language);
  const isMoved = (letter) => LETTERS.some((each) => ownBase(letter, each) !== base(letter, each));
  const moved = LATIN.filter((letter) => /\p{Ll}/u.test(letter) && isMoved(letter)).sort(ownVariant);
  let [previous, distance, accents] = ["", 0, 0];
  return moved.map((letter) => {
    const anchor = LETTERS.findLast((each) => ownBase(each, letter) <= 0);
    if (ownBase(previous, anchor) < 0) [previous, distance, accents] = [anchor, 0, 0];
    [distance, accents] = ownBase(previous, letter) === 0 ? [distance, accents + 1] : [distance + 1, 0];
    previous = letter;
    return `tailored ${hex(letter.normalize("NFD"))} ${language} ${hex(anchor)} ${distance} ${accents}`;
  });
}

/**
 * For each language with an order of its own: `true` if the table has it. Otherwise patterns, of which two texts must both
 * match one for the common order to be that of the language.
 */
export function collationRules() {
  const signs = range(0x20, 0x7e).filter((each) => !/[a-z]/i.test(each));
  const alphabets = [[...LETTERS, ...range(0x41, 0x5a)], range(0x400, 0x45f), range(0x391, 0x3ce).filter((each) => /\p{L}/u.test(each))];
  const wide = [...signs, ...alphabets.flat(), ...LATIN, ...PAIRS, ...range(0x5d0, 0x6d3), ...range(0x905, 0x939), ..."あアー一二中文가", "côte", "coté"].sort(variant);
  const languages = Intl.Collator.supportedLocalesOf([...PAIRS, "fil", "haw", "kok", "yue", "fr-CA"]);
  const rule = (language) => {
    const own = new Intl.Collator(language);
    const common = new Intl.Collator("en", { caseFirst: own.resolvedOptions().caseFirst });
    const differs = (one, other) => own.compare(one, other) !== common.compare(one, other);
    if (!wide.slice(1).some((each, at) => differs(wide[at], each))) return [];
    return [[`collation/${language}`, TAILORED.includes(language) || alphabets.map((alphabet) => commonPattern([...signs, ...alphabet], own.compare, differs))]];
  };
  const hasCapitalsFirst = (language) => new Intl.Collator(language).resolvedOptions().caseFirst === "upper";
  return { "capitals-first": languages.filter(hasCapitalsFirst), ...Object.fromEntries(languages.flatMap(rule)) };
}

/** Matches the texts of an alphabet that have no character, and no pair, which the language treats in a way of its own. */
function commonPattern(characters, compare, differs) {
  let kept = characters;
  const conflicts = (one) => kept.filter((other) => differs(one, other) || differs(`${one}9`, `${other}0`));
  for (let counts; (counts = kept.map((each) => conflicts(each).length)).some(Boolean); ) {
    const most = Math.max(...counts);
    kept = kept.filter((_, at) => counts[at] < most);
  }
  const isPair = ([first, second]) => compare(first + second, first + SEPARATOR + second) !== 0;
  const pairs = pairsOf(kept.filter((each) => /\p{L}/u.test(each))).filter(isPair);
  const ranges = runs(kept.sort()).map((run) => run.replace(/\w+/g, (code) => `\\u{${code}}`));
  return `^${pairs.length ? `(?!.*(?:${pairs.join("|")}))` : ""}[${ranges.join("")}]*$`;
}
