//! A caller who is subject to rules cannot tell a deleted record from one that the rules have begun to hide.

import { isUnrestricted } from '../../state/session';

/** Continues a statement that records were deleted. */
export const orHidden = (pronoun: 'it' | 'them' = 'it'): string =>
  isUnrestricted.value ? '' : `, or the rules now hide ${pronoun}`;
