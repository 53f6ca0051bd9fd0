//! The two views and the collection that the Compare page shows: from its address, or else those that differ most.

import type { Grant } from '../../api/access';
import type { ViewAs } from '../../api/connection';

/** `user:ann@example.com` or `role:editor`. */
export const textOfView = ({ kind, name }: ViewAs): string => `${kind}:${name}`;

export function parseView(text: string | null): ViewAs | undefined {
  const [, kind, name = ''] = /^(role|user):(.+)$/.exec(text ?? '') ?? [];
  // Roles are sent in a header as they are.
  return kind === 'user' || (kind === 'role' && /^[ -~]+$/.test(name)) ? { kind, name } : undefined;
}

const reads = (grants: readonly Grant[]) => grants.filter(one => one.operation === 'READ');

/** Users if there are some, then the roles that need no user, and at last an admin. */
export function defaultViews(users: readonly string[], grants: readonly Grant[]): [ViewAs, ViewAs] {
  const named = reads(grants)
    .map(one => one.role)
    .filter(role => role !== 'user' && role !== 'public');
  const [left, right] = [
    ...users.map((name): ViewAs => ({ kind: 'user', name })),
    ...[...new Set([...named, 'public', 'admin'])].map((name): ViewAs => ({ kind: 'role', name })),
  ];
  return [left as ViewAs, right as ViewAs];
}

/** The collection with the most conditions on reading it. That of the users counts last: each mostly sees its own. */
export function defaultCollection(names: readonly string[], grants: readonly Grant[]): string | undefined {
  const weights = new Map<string, number>();
  for (const { collection, where, field } of reads(grants)) {
    const isOwnRecord = /^\{ ?id: \{ ?eq: "\$user\.id" ?\} ?\}$/.test(where ?? '');
    weights.set(collection, (weights.get(collection) ?? 0) + (where && !field && !isOwnRecord ? 100 : 1));
  }
  return [...names].sort((a, b) => (weights.get(b) ?? 0) - (weights.get(a) ?? 0))[0];
}
