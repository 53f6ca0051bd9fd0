// @ts-check
// Keeps the digits of the JSON numbers that a double rounds. This file is appended to the prelude.
//
// Code gets plain numbers. One that it sends back unchanged gets its digits again: by its place in an object or a list, or
// else by its value. If that value stands for several numbers of the call, the call fails instead of guessing.

const { rawJSON } = /** @type {any} */ (JSON);

/**
 * The texts of the numbers that the call has received. Unset until a text has one that needs it.
 * @type {{ byPlace: WeakMap<object, Map<string, string>>, byValue: Map<number, Set<string>> } | undefined}
 */
let received;

/** A reviver. @this {object} @param {string} key @param {unknown} value @param {{ source?: string }} [context] */
function noteDigits(key, value, context) {
  if (typeof value !== "number") return value;
  const shown = String(value);
  const source = context?.source ?? shown;
  const isRounded = source !== shown && significantDigits(source) !== significantDigits(shown);
  // An exact one counts too, or it would get the digits of its neighbor.
  const isLarge = Math.abs(value) > Number.MAX_SAFE_INTEGER;
  if (!isRounded && !isLarge) return value;

  const text = isRounded ? source : shown;
  received ??= { byPlace: new WeakMap(), byValue: new Map() };
  const { byPlace, byValue } = received;
  byPlace.set(this, (byPlace.get(this) ?? new Map()).set(key, text));
  // Code has other reasons to write a short number, such as the 1 that 1.00000000000000000001 becomes.
  if (isLarge || shown.length > 15) byValue.set(value, (byValue.get(value) ?? new Set()).add(text));
  return value;
}

/** @param {string} number */
function significantDigits(number) {
  return number.replace(/e.*|\D/gi, "").replace(/^0+|0+$/g, "");
}

/** What a replacer returns for a finite number. @param {object} holder @param {string} key @param {number} value */
function withDigits(holder, key, value) {
  const placed = received?.byPlace.get(holder)?.get(key);
  if (placed !== undefined && Number(placed) === value) return rawJSON(placed);
  const texts = received?.byValue.get(value);
  if (!texts) return value;

  const [text, other] = texts;
  if (other === undefined) return rawJSON(text);
  throw new RangeError(
    `JavaScript cannot tell the numbers ${text} and ${other} apart${key ? ` (at "${key}")` : ""}: pass on the object or the list that has the number, or store it as a string`,
  );
}
