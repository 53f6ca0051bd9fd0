//! What the palette can do: pages register their commands while they are shown.

import { signal } from '@preact/signals';
import { useEffect } from 'preact/hooks';

export interface Command {
  name: string;
  /** What kind of thing it is: "collection", "saved", a key. */
  detail?: string;
  /** Other words that find it, separated by spaces. */
  keywords?: string;
  /** A path of 20 by 20. */
  icon?: string;
  /** It is one of very many, so only whole beginnings of words find it, and it comes after the others. */
  isMinor?: boolean;
  act(): void;
}

export const commands = signal<ReadonlyMap<string, readonly Command[]>>(new Map());

/** Offers commands for as long as a component is shown. */
export function useCommands(owner: string, offered: readonly Command[], inputs: readonly unknown[]): void {
  useEffect(() => {
    commands.value = new Map(commands.value).set(owner, offered);
    return () => {
      if (commands.value.get(owner) !== offered) return;
      const left = new Map(commands.value);
      left.delete(owner);
      commands.value = left;
    };
  }, inputs);
}
