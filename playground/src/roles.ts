//! Lists of role names.

import type { Grant } from './api/access';

export const parseRoles = (text: string): string[] => [...new Set(text.split(/[\s,]+/).filter(Boolean))];

/** The built-in roles, then those that rules name. */
export const rolesOf = (grants: readonly Grant[]): string[] => [
  ...new Set(['public', 'user', ...grants.map(grant => grant.role).sort()]),
];
