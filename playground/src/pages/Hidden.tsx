//! How pages mark what the rules hide from a view.

import { viewAs } from '../api/connection';
import type { Collection } from '../collection';
import { hidden } from '../state/server';
import type { Column } from '../ui/Grid';

/** In a large schema, a view can lack thousands of root fields. */
const FIELDS_SHOWN_MAX = 100;

export function HiddenMark({ text = 'hidden' }: { text?: string }) {
  return (
    <span class="muted" title={`Under the rules for ${viewAs?.name}`}>
      ⊘ {text}
    </span>
  );
}

export const hiddenColumns = (collection: Collection): Column[] =>
  (hidden.value.fields.get(collection.name) ?? []).map(name => ({ name, readOnly: true, cell: () => <HiddenMark /> }));

/** Items for a list of collections. */
export function HiddenCollections() {
  return hidden.value.collections.map(name => (
    <li key={name} class="hidden-item muted">
      <span class="ellipsis">{name}</span> <HiddenMark />
    </li>
  ));
}

/** Items for the list of a type's fields. */
export function HiddenFields({ type }: { type: string }) {
  const names = hidden.value.fields.get(type) ?? [];
  return (
    <>
      {names.slice(0, FIELDS_SHOWN_MAX).map(name => (
        <li key={name}>
          <code class="muted">{name}</code> <HiddenMark />
        </li>
      ))}
      {names.length > FIELDS_SHOWN_MAX && <li class="muted">{names.length - FIELDS_SHOWN_MAX} more are hidden</li>}
    </>
  );
}

export function NothingReadable() {
  return <p class="pad muted">No rule lets {viewAs?.name ?? 'you'} list a collection of this database.</p>;
}
