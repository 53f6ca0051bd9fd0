//! Opens "Use this in my app" for the records that a collection shows.

import { useState } from 'preact/hooks';
import { type Collection, plainFieldsOf } from '../../collection';
import { onDemand } from '../../ui/onDemand';

export const UseInApp = onDemand(() => import('./UseInApp'));

interface Props {
  collection: Collection;
  /** A `where`, as GraphQL writes it. */
  filter?: string;
  /** The argument `search`, with its name. */
  search?: string;
  sort?: { field: string; descending: boolean };
  /** The filter or the search may hold an encrypted value. */
  isSecret?: boolean;
  class?: string;
}

/** A snippet is a start: more fields would hide what it does. */
const FIELDS_MAX = 12;

function listQuery({ collection, filter, search, sort }: Props): string {
  const { plural } = collection;
  const args = [
    ...(search ? [search] : []),
    ...(filter?.trim() ? [`where: ${filter.trim()}`] : []),
    ...(sort ? [`orderBy: [{ ${sort.field}: ${sort.descending ? 'DESC' : 'ASC'} }]`] : []),
    'first: 20',
  ];
  const list = args.length === 1 ? args[0] : `\n    ${args.join('\n    ')}\n  `;
  const fields = plainFieldsOf(collection).slice(0, FIELDS_MAX).join('\n      ');
  const name = plural.replace(/^./, char => char.toUpperCase());
  return `query ${name} {\n  ${plural}(${list}) {\n    nodes {\n      ${fields}\n    }\n  }\n}`;
}

export function UseInAppButton(props: Props) {
  const [operation, setOperation] = useState<{ query: string }>();
  const open = () => setOperation({ query: listQuery(props) });
  return (
    <>
      <button type="button" class={props.class ?? 'ghost'} aria-haspopup="dialog" onClick={open}>
        Use in my app
      </button>
      {operation && (
        <UseInApp operation={operation} isSecret={props.isSecret} onClose={() => setOperation(undefined)} />
      )}
    </>
  );
}
