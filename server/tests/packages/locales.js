// Expressions about locales, whose values must be Node's.
const LANGUAGES = [
  ..."af am ar bg bn bs ca cs da de el en es et eu fa fi fr gl gu he hi hr hu id it ja km kn ko lo".split(" "),
  ..."lt ml mn mr ms my nb nl nn no pl pt ro ru sk sl sr sv sw ta te th tr uk ur uz vi yue zh zu".split(" "),
];
const NUMBERS = [...Array(26).keys(), -1, 80, 100, 101, 102, 103, 111, 112, 121, 800, 1e6, 2e9, 1e12 + 1, 0.1, 0.5, 1.1, 1.5, 2.11, 2.22, 5.3, 21.01];
const OPTIONS = [{}, { minimumFractionDigits: 1 }, { type: "ordinal" }];
const TAGS = ["de", "de-LU", "de-ZZ", "de-1996", "en-u-hc-h23", "es-419", "fr", "it", "ja", "nl", "pl", "pt", "sv", "zh", "zh-TW", "zh-SG", "zh-Hant", "en-Cyrl-RU"];

function plurals(locale, options, numbers) {
  const rules = new Intl.PluralRules(locale, options);
  return [rules.resolvedOptions().pluralCategories.sort(), numbers.map((number) => rules.select(number))];
}

export const AS_IN_NODE = [
  ...[...LANGUAGES, "de-LU", "ru-RU", "pt-BR", "pt-PT", "pt-AO", "zh-TW"].map(
    (locale) => `${JSON.stringify(OPTIONS)}.map((options) => (${plurals})("${locale}", options, [${NUMBERS}]))`,
  ),
  ...TAGS.map((tag) => `new Intl.Locale("${tag}").maximize().toString()`),
];
