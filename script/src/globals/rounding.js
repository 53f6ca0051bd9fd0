// @ts-check
// Rounds decimal digits as the options of `Intl.NumberFormat` ask. A string or a BigInt loses no digit on the way.
import { choice, integer } from "./locale.js";

/** @import { Options } from "./locale.js" */
/** The value 0.digits × 10^point. The digits have no zero at either end. @typedef {{ isNegative: boolean, digits: string, point: number }} Decimal */
/** @typedef {{ whole: string, fraction: string }} Rounded */

const MODES = ["ceil", "floor", "expand", "trunc", "halfCeil", "halfFloor", "halfExpand", "halfTrunc", "halfEven"];
const INCREMENTS = ["1", "2", "5", "10", "20", "25", "50", "100", "200", "250", "500", "1000", "2000", "2500", "5000"];

/** NaN and the infinities stay numbers. @param {any} value @returns {Decimal | number} */
export function toDecimal(value) {
  const primitive = Object(value) === value ? (value[Symbol.toPrimitive]?.("number") ?? value.valueOf()) : value;
  const number = Number(primitive);
  if (typeof primitive !== "bigint" && !Number.isFinite(number)) return number;
  const isExact = typeof primitive === "bigint" || (typeof primitive === "string" && number !== 0 && !/[box]/i.test(primitive));
  const [mantissa, exponent = 0] = `${isExact ? primitive : number}`.trim().replace(/^[+-]/, "").split(/e/i);
  const [whole, fraction = ""] = mantissa.split(".");
  const all = whole + fraction;
  const first = all.search(/[1-9]/);
  const isNegative = number < 0 || Object.is(number, -0);
  if (first < 0) return { isNegative, digits: "", point: 1 };
  return { isNegative, digits: all.slice(first, all.search(/[1-9]0*$/) + 1), point: whole.length - first + Number(exponent) };
}

/** The resolved options on digits. @param {Options} options @param {{ min: number, max: number, notation?: string }} defaults Of the fraction. @returns {Options} */
export function readDigits(options, defaults) {
  const minimumIntegerDigits = integer(options, "minimumIntegerDigits", 1, 21) ?? 1;
  const roundingIncrement = Number(choice(options, "roundingIncrement", INCREMENTS) ?? 1);
  const roundingMode = choice(options, "roundingMode", MODES) ?? "halfExpand";
  const roundingPriority = choice(options, "roundingPriority", ["auto", "morePrecision", "lessPrecision"]) ?? "auto";
  const trailingZeroDisplay = choice(options, "trailingZeroDisplay", ["auto", "stripIfInteger"]) ?? "auto";
  const fraction = readRange(options, "FractionDigits", [0, 100], [defaults.min, roundingIncrement > 1 ? defaults.min : defaults.max]);
  const significant = readRange(options, "SignificantDigits", [1, 21], [1, 21]);
  let digits = roundingPriority !== "auto" ? { ...fraction.range, ...significant.range } : significant.isGiven ? significant.range : fraction.range;
  const isCompact = defaults.notation === "compact" && roundingPriority === "auto" && !fraction.isGiven && !significant.isGiven;
  if (isCompact) digits = { minimumFractionDigits: 0, maximumFractionDigits: 0, minimumSignificantDigits: 1, maximumSignificantDigits: 2 };
  if (roundingIncrement > 1 && digits.maximumSignificantDigits) throw new TypeError("roundingIncrement works only with digits of the fraction");
  if (roundingIncrement > 1 && digits.minimumFractionDigits !== digits.maximumFractionDigits) {
    throw new RangeError("roundingIncrement needs equal minimumFractionDigits and maximumFractionDigits");
  }
  return { minimumIntegerDigits, ...digits, roundingIncrement, roundingMode, roundingPriority: isCompact ? "morePrecision" : roundingPriority, trailingZeroDisplay };
}

/** @param {Decimal} value @param {Options} options Of `readDigits`. @returns {Rounded} */
export function round(value, options) {
  const significantPlaces = options.maximumSignificantDigits - value.point;
  const isMorePrecise = significantPlaces >= options.maximumFractionDigits;
  const isSignificant = options.roundingPriority === "auto" ? "maximumSignificantDigits" in options : isMorePrecise === (options.roundingPriority === "morePrecision");
  const places = isSignificant ? significantPlaces : options.maximumFractionDigits;
  const units = roundUnits(value, places, options);
  const text = places > 0 ? units.padStart(places + 1, "0") : units + "0".repeat(units === "0" ? 0 : -places);
  const whole = text.slice(0, text.length - Math.max(places, 0));
  const needed = text.slice(whole.length).replace(/(?<!0)0+$/, "");
  const point = units === "0" ? 1 : units.length - places;
  const placesMin = isSignificant ? options.minimumSignificantDigits - point : options.minimumFractionDigits;
  const isStripped = !needed && options.trailingZeroDisplay === "stripIfInteger";
  return { whole: whole.padStart(options.minimumIntegerDigits, "0"), fraction: isStripped ? "" : needed.padEnd(placesMin, "0") };
}

/** @param {Options} options @param {string} name @param {[number, number]} bounds @param {[number, number]} defaults @returns {{ isGiven: boolean, range: Options }} */
function readRange(options, name, bounds, defaults) {
  const givenMin = integer(options, `minimum${name}`, ...bounds);
  const givenMax = integer(options, `maximum${name}`, ...bounds);
  const min = givenMin ?? Math.min(defaults[0], givenMax ?? Infinity);
  const max = givenMax ?? Math.max(defaults[1], min);
  if (min > max) throw new RangeError(`minimum${name} is above maximum${name}`);
  return { isGiven: (givenMin ?? givenMax) !== undefined, range: { [`minimum${name}`]: min, [`maximum${name}`]: max } };
}

/** The rounded size of a value, in units of its last place. @param {Decimal} value @param {number} places @param {Options} options */
function roundUnits({ isNegative, digits, point }, places, { roundingMode, roundingIncrement }) {
  const count = point + places;
  const kept = BigInt(digits.slice(0, Math.max(count, 0)).padEnd(count, "0"));
  const rest = count < 0 ? digits && "0" : digits.slice(count);
  const step = BigInt(roundingIncrement);
  // What lies above the lower candidate, in quarters of a unit: that is enough to compare it with half a step.
  const quarters = Number(kept % step) * 4 + (!rest ? 0 : rest < "5" ? 1 : rest === "5" ? 2 : 3);
  const lower = kept / step;
  const direction = roundingMode.replace("half", "").toLowerCase();
  const goesAway = direction === "even" ? lower % 2n === 1n : direction === "expand" || direction === (isNegative ? "floor" : "ceil");
  const half = roundingIncrement * 2;
  const isRaised = roundingMode.startsWith("half") ? quarters > half || (quarters === half && goesAway) : quarters > 0 && goesAway;
  return `${(isRaised ? lower + 1n : lower) * step}`;
}
