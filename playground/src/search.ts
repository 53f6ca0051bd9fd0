//! Which commands a text in the palette means: by name, then by keywords, and only failing both by scattered letters.

import type { Command } from './ui/commands';

const SHOWN_MAX = 50;
const COST = { exact: -1, word: 20, keyword: 40, inside: 60, minor: 70, scattered: 100 };

export const keyOf = ({ name, detail }: Command): string => `${name}\n${detail}`;

/** The nearest first, and each once. */
export function matching(all: readonly Command[], text: string): Command[] {
  const wanted = text.toLowerCase().trim();
  const unique = [...new Map(all.map(command => [keyOf(command), command])).values()];
  if (!wanted) return unique.filter(command => !command.isMinor).slice(0, SHOWN_MAX);
  const found = unique
    .map(command => ({ command, cost: costOf(command, wanted) }))
    .filter(({ cost }) => cost < Number.POSITIVE_INFINITY)
    .sort((a, b) => a.cost - b.cost);
  const near = found.filter(({ cost }) => cost < COST.scattered);
  return (near.length > 0 ? near : found).slice(0, SHOWN_MAX).map(({ command }) => command);
}

function costOf(command: Command, wanted: string): number {
  const cost = distance(command, wanted);
  if (!command.isMinor) return cost;
  return cost <= COST.keyword ? COST.minor + cost / COST.keyword : Number.POSITIVE_INFINITY;
}

function distance({ name, detail = '', keywords = '' }: Command, wanted: string): number {
  const own = name.toLowerCase();
  if (own === wanted) return COST.exact;
  if (own.startsWith(wanted)) return 0;
  const words = ` ${name.replace(/(?<=[a-z])(?=[A-Z])/g, ' ')} ${name}`.toLowerCase();
  const begins = (text: string) => wanted.split(/\s+/).every(word => text.includes(` ${word}`));
  if (begins(words)) return COST.word;
  if (begins(`${words} ${keywords} ${detail}`.toLowerCase())) return COST.keyword;
  return own.includes(wanted) ? COST.inside : scattered(own, wanted);
}

/** The letters stand in the name in order; the more lies between them, the higher the cost. */
function scattered(name: string, wanted: string): number {
  let at = -1;
  for (const char of wanted) {
    at = name.indexOf(char, at + 1);
    if (at < 0) return Number.POSITIVE_INFINITY;
  }
  return COST.scattered + at;
}
