// Seeded inputs for the globals and `Intl`. Each kind draws `[input, run]`; Node and a function both run the same draws.
import { outcome } from "../outcome.js";
import * as intl from "./intl.js";
import * as web from "./web.js";

export const KINDS = { ...web, ...intl };

/** `scope` has the locales and the zones to draw from. */
export default async ({ kind, seed, count, scope }) => {
  const results = [];
  for (let at = seed; at < seed + count; at++) {
    const [input, run] = KINDS[kind](chance(at), scope);
    results.push([JSON.stringify(input), await outcome(run)]);
  }
  return results;
};

/** The generator mulberry32. */
function chance(seed) {
  let state = Math.imul(seed, 0x9e3779b9);
  const below = (bound) => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return Math.floor((((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32) * bound);
  };
  const pick = (values) => values[below(values.length)];
  const list = (lengthMax, draw) => Array.from({ length: below(lengthMax + 1) }, draw);
  return {
    below,
    pick,
    list,
    text: (lengthMax, pieces) => list(lengthMax, () => pick(pieces)).join(""),
    /** Each option is there with the given probability. */
    options: (percent, choices) => Object.fromEntries(Object.entries(choices).flatMap(([name, values]) => (below(100) < percent ? [[name, pick(values)]] : []))),
  };
}
