// Where functions differ from Node: refusals, limits, random numbers, and newer editions of ECMA-402.
import assert from "node:assert/strict";
import { AS_IN_NODE } from "./locales.js";

const VALUES = [
  ['new Date(0).toLocaleTimeString("en-US", { hour12: false })', "00:00:00"],
  ['new Date(0).toLocaleTimeString("de", { hour12: true, timeStyle: "short" })', "12:00 AM"],
  ['new Date(0).toLocaleTimeString("en-u-hc-h23", { timeZone: "-03:30", timeZoneName: "short" })', "20:30:00 GMT-3:30"],
  ['Intl.DateTimeFormat("en", { timeZone: "asia/kolkata" }).resolvedOptions().timeZone', "Asia/Kolkata"],
  ['new Date("+275000-07-01T00:00Z").toLocaleTimeString("en", { timeZone: "US/Eastern", timeZoneName: "short" })', "8:00:00 PM EDT"],
  ["new Intl.DateTimeFormat().format() === new Date().toLocaleDateString()", true],
  ['new Intl.NumberFormat(["ko", "de"]).format(1234.5)', "1.234,5"],
  ['new Date(0).toLocaleDateString(["de-LU", "en"], { dateStyle: "long" })', "1. Januar 1970"],
  [
    '["fr-BE", "de-CH-1996", "es-AR-u-nu-latn", "zh-SG", "zh-Hans-CN", "zh-TW", "zh-Hant", "de-Cyrl"].map((tag) => new Intl.NumberFormat([tag, "en"]).resolvedOptions().locale)',
    ["fr", "de-CH", "es-u-nu-latn", "zh", "zh-CN", "en", "en", "en"],
  ],
  [
    '["en-IE", "de-LU", "deu", "da-DK", "zh-TW", ["ko"], "de-u-ca-buddhist-hc-h12"].map((tag) => new Intl.DateTimeFormat(tag).resolvedOptions().locale)',
    ["en", "de", "de", "en-US", "en-US", "en-US", "de-u-hc-h12"],
  ],
  ['["es-AR", "ru", "en-u-ca-buddhist"].map((tag) => new Date(864e5).toLocaleDateString(tag))', ["2/1/1970", "1/2/1970", "1/2/1970"]],
  ['[(1.5).toLocaleString("tr-TR", { style: "currency", currency: "EUR" }), (1000n).toLocaleString("ko", { notation: "compact" })]', ["€1.50", "1K"]],
  ['[(1234.5).toLocaleString("fa"), (1234.5).toLocaleString("de-u-nu-arab")]', ["1,234.5", "1.234,5"]],
  ['[new Intl.PluralRules("tlh").select(1), new Intl.ListFormat("de-LU").format(["a", "b"]), new Intl.RelativeTimeFormat("ko").format(1, "day")]', ["one", "a und b", "in 1 day"]],
  ['[new Intl.PluralRules(["tlh", "ru-KZ", "en"]).select(5), new Intl.PluralRules("default").select(1)]', ["many", "one"]],
  ['Intl.PluralRules.supportedLocalesOf(["tlh", "ru", "en-NZ"])', ["ru", "en-NZ"]],
  ['Intl.NumberFormat.supportedLocalesOf(["ko", "en-NZ", "DE-ch"])', ["de-CH"]],
  ['(1.5).toLocaleString("en", { minimumFractionDigits: 2, trailingZeroDisplay: "stripIfInteger" })', "1.50"],
  ['(1.001).toLocaleString("en", { style: "currency", currency: "USD", trailingZeroDisplay: "stripIfInteger" })', "$1"],
  ['[undefined, false].map((ignorePunctuation) => "a-c".localeCompare("ab", "th", { ignorePunctuation }))', [1, -1]],
  ['"a-c".localeCompare("ab", "th", { usage: "search" })', -1],
  ['new Intl.Collator("de-u-ca-roc-co-phonebk-kf-x1y").resolvedOptions().locale', "de-u-co-phonebk"],
  ['new TextDecoder().decode(new TextEncoder().encode("é€🌿".repeat(1e5))) === "é€🌿".repeat(1e5)', true],
  [
    '["\\ufeff\\ufeffa", "é\\ufeffa"].map((text) => new TextEncoder().encode(text)).map((bytes) => ((decoder) => decoder.decode(bytes.slice(0, 1), { stream: true }) + decoder.decode(bytes.slice(1)))(new TextDecoder()))',
    ["\ufeffa", "é\ufeffa"],
  ],
  ['["en-US", "en-GB", "de", "pt", "pt-PT"].map((tag) => new Intl.Locale(tag).getWeekInfo().minimalDays)', [1, 4, 4, 1, 4]],
  // The URL standard has accepted these since 2026, as Node does. The crate url does not yet.
  ['["https://xn--/", "https://xn--8i7caa.example/"].map((url) => URL.canParse(url))', [false, false]],
  ["[new Set(crypto.getRandomValues(new Uint32Array(9)).subarray(6)).size, crypto.randomUUID() === crypto.randomUUID()]", [3, false]],
  ["[typeof fetch, typeof setTimeout, typeof Buffer, Object.keys(self)]", ["undefined", "undefined", "undefined", ["console"]]],
];

const REFUSALS = [
  ['new Intl.Locale("en-IE").getWeekInfo()', /getWeekInfo for the locale "en-IE"\. Use one of: en-US/],
  ["new Intl.PluralRules().selectRange(1, 2)", /selectRange/],
  ['new Intl.Locale("ko").maximize()', /maximize for the locale "ko"/],
  ['new Intl.Locale("en-Shaw").maximize()', /maximize for the locale "en-Shaw"/],
  ['new Intl.Locale("de").minimize()', /the method minimize of Intl.Locale/],
  ['(999.6).toLocaleString("en", { notation: "compact", compactDisplay: "long" })', /compactDisplay/],
  ['new Intl.Locale("en" + "-aa-a".repeat(19) + "!")', /is not a language tag/],
  ['new Intl.Locale("en" + "-a".repeat(48) + "!")', /is not a language tag/],
  ['new Intl.DateTimeFormat("en", { timeZone: "Mars/Olympus" })', /"Mars\/Olympus" is not a time zone/],
  ['new Intl.DateTimeFormat("en", { timeZone: "Etc/Unknown" })', /is not a time zone/],
  ['new Intl.DateTimeFormat("en", { calendar: "hebrew" })', /calendar: "hebrew"/],
  ['new Intl.DateTimeFormat("en", { dayPeriod: "long" })', /dayPeriod/],
  ['new Intl.DateTimeFormat("en", { timeZoneName: "longGeneric" })', /timeZoneName: "longGeneric"/],
  ['new Intl.DateTimeFormat("en", { hour: "numeric", second: "numeric" })', /a time with a gap/],
  ["new Intl.DateTimeFormat().formatRange(0, 1)", /formatRange/],
  ['new Intl.NumberFormat("en", { numberingSystem: "arab" })', /numberingSystem: "arab"/],
  ['new Intl.NumberFormat("en", { notation: "scientific" })', /notation: "scientific"/],
  ['new Intl.NumberFormat("en", { style: "unit", unit: "acre" })', /unit: "acre"/],
  ['new Intl.NumberFormat("en", { style: "currency", currency: "EUR", currencyDisplay: "name" })', /currencyDisplay: "name"/],
  ['"a".localeCompare("b", "de", { collation: "?" })', /"\?" is not a collation/],
  ['new TextDecoder("latin1")', /only UTF-8/],
  ['crypto.subtle.digest("MD5", new Uint8Array())', /do not support MD5/],
  ['crypto.subtle.importKey("raw", new Uint8Array(16), "AES-GCM", false, ["encrypt"])', /do not support AES-GCM/],
  ["crypto.getRandomValues(new Uint8Array(65537))", /at most 65536 bytes/],
  ["AbortSignal.timeout(1)", /no timers/],
];

/** Each repeats native work on a megabyte, in far fewer turns than the limit on steps allows. */
const HEAVY = [
  "new TextEncoder().encode(text)",
  "new TextDecoder().decode(bytes)",
  'crypto.subtle.digest("SHA-256", bytes)',
  // biome-ignore lint/suspicious/noTemplateCurlyInString: it is the source of a function.
  "URL.canParse(`!${text}`)",
  '"b".localeCompare(text)',
];

export async function testEdges(context, server) {
  await server.apply("expression.js");
  await context.test("values", async () => {
    for (const [value, expected] of VALUES) assert.deepEqual(await server.run({ value }), expected, value);
  });
  await context.test("plural rules and likely subtags are those of Node", async () => {
    for (const value of AS_IN_NODE) assert.deepEqual(await server.run({ value }), new Function(`return ${value}`)(), value);
  });
  await context.test("what is not served is refused", async () => {
    for (const [refused, message] of REFUSALS) assert.match(await server.run({ refused }, "query"), message, refused);
  });
  await context.test("a query has no random numbers and no clock", async () => {
    for (const refused of ["crypto.randomUUID()", "crypto.getRandomValues(new Uint8Array(1))", "new Intl.DateTimeFormat().format()"]) {
      assert.match(await server.run({ refused }, "query"), /query has no (clock|random numbers)/, refused);
    }
  });
  await context.test("calls share neither random numbers nor changes of a global", async () => {
    const value = "[crypto.randomUUID(), (URL.prototype.count = (URL.prototype.count ?? 0) + 1)]";
    const [first, second] = [await server.run({ value }), await server.run({ value }, "action")];
    assert.notEqual(first[0], second[0]);
    assert.deepEqual([first[1], second[1]], [1, 1]);
  });
  await context.test("a missing global names the way out", async () => {
    await assert.rejects(server.run({ value: "fetch()" }), /fetch is not defined: use ctx.fetch/);
    await assert.rejects(server.run({ value: "setTimeout()" }), /setTimeout is not defined: .* tx.later/);
  });
  await context.test("native work counts as steps", async () => {
    for (const work of HEAVY) {
      const value = `((text, bytes) => { for (let turn = 0; turn < 200; turn++) ${work}; })("a".repeat(1e6), new Uint8Array(1e6))`;
      await assert.rejects(server.run({ value }), /function_interrupts_max/, work);
    }
  });
  await context.test("a module's own names and polyfills win", async () => {
    await server.apply("polyfills.js");
    assert.deepEqual(await server.run(), ["d", "hi", [1], { isOwn: true }, "assigned"]);
  });
}
