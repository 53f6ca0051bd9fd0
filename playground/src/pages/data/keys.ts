//! What a key means in the grid and in the editor of a cell.

export type Direction = 'left' | 'right' | 'up' | 'down';

/** Where Tab and Enter lead. */
export function directionOf({ key, shiftKey }: KeyboardEvent): Direction | undefined {
  if (key === 'Tab') return shiftKey ? 'left' : 'right';
  if (key === 'Enter') return shiftKey ? 'up' : 'down';
  return undefined;
}

/** Safari has ended a composition before it sends the key that confirms it, and marks that key only by this code. */
const INPUT_METHOD = 229;

/** Whether an input method takes the key. */
export const isComposing = (event: KeyboardEvent): boolean => event.isComposing || event.keyCode === INPUT_METHOD;

/** Whether a key writes a character other than a space, or begins one. AltGr and a Mac's Option write too. */
export function isCharacter({ key, code, altKey, ctrlKey, metaKey }: KeyboardEvent): boolean {
  if (key === 'Dead' || key === 'Process') return true;
  if ([...key].length !== 1 || key === ' ' || metaKey) return false;
  if (ctrlKey) return altKey;
  // A shortcut with Alt has the letter or digit of its key.
  return !altKey || ![`Key${key.toUpperCase()}`, `Digit${key}`].includes(code);
}
