// The language tags that Node knows.

const LETTERS = [..."abcdefghijklmnopqrstuvwxyz"];
const extend = (starts) => starts.flatMap((start) => LETTERS.map((letter) => start + letter));
const PAIRS = extend(LETTERS);
const CODES = [...PAIRS, ...extend(PAIRS)];
const SCRIPTS = "Adlm Arab Beng Cyrl Deva Guru Hans Hant Latn Mong Mtei Nkoo Olck Orya Telu Tfng Vaii".split(" ");
const regionNames = new Intl.DisplayNames("en", { type: "region", fallback: "none" });
const REGIONS = [...PAIRS.map((pair) => pair.toUpperCase()), "001", "150", "419"].filter((region) => regionNames.of(region));

/** The former codes of languages, and those of three letters, with the tags that they stand for. */
export function languageAliases() {
  const aliases = CODES.map((code) => [code, Intl.getCanonicalLocales(code)[0]]).filter(([code, tag]) => code !== tag);
  return Object.fromEntries(aliases.map(([code, tag]) => [`alias/${code}`, tag]));
}

/** All that have numbers of their own. Each comes after the shorter ones. */
export function numberLocales() {
  const longer = (tags, subtags) =>
    tags.flatMap((tag) => subtags.map((subtag) => `${tag}-${subtag}`)).filter((tag) => new Intl.NumberFormat(tag).resolvedOptions().locale === tag);
  const languages = Intl.NumberFormat.supportedLocalesOf(CODES).filter((tag) => !tag.includes("-"));
  const written = [...languages, ...longer(languages, SCRIPTS)];
  return [...written, ...longer(written, REGIONS)];
}
