//! The subscriptions that the Live page offers for a collection.

import { type Collection, plainFieldsOf } from '../../collection';
import { nameFieldOf } from '../data/read';

const lines = (names: string[], indent: string) => names.map(name => `${indent}${name}`).join('\n');

export const liveQueryOf = (collection: Collection): string => `subscription {
  ${collection.plural}(first: 50${collection.orders.includes('id') ? ', orderBy: [{ id: DESC }]' : ''}) {
    nodes {
${lines(plainFieldsOf(collection), '      ')}
    }
  }
}
`;

/** Its references, each with the name of the related record. */
const referencesOf = ({ fields }: Collection, all: readonly Collection[]): string[] =>
  fields
    .filter(field => field.kind === 'reference')
    .map(({ name, type }) => `${name} { ${['id', nameFieldOf(all.find(one => one.name === type))].join(' ').trim()} }`);

/** Undefined if the caller's API has no stream for the collection. */
export const changeStreamOf = (collection: Collection, all: readonly Collection[]): string | undefined =>
  collection.changes &&
  `subscription {
  ${collection.changes.field} {
    kind
    id
    changedFields
    changedLinks
    commit { version time }
    ${collection.changes.record} { ...Fields }
    previous { ...Fields }
  }
}

fragment Fields on ${collection.name} {
${lines([...plainFieldsOf(collection), ...referencesOf(collection, all)], '  ')}
}
`;
