//! The start of Docs: the collections, whose fields are ticked to build the query in the editor. The text is the only
//! state of what is selected.

import { type GraphQLObjectType, type GraphQLSchema, getNamedType, isObjectType, isRequiredArgument } from 'graphql';
import type { ComponentChildren, VNode } from 'preact';
import { useEffect, useMemo, useState } from 'preact/hooks';
import { fieldOf } from '../../catalog';
import type { Collection } from '../../collection';
import { amendDocument } from '../../editor/create';
import { href } from '../../router';
import { collections, isEmpty } from '../../state/server';
import { activeId, activeTab, openTab, showTab } from '../../state/tabs';
import type { EditorRef } from '../../ui/Editor';
import { HiddenCollections, NothingReadable } from '../Hidden';
import { Condition, FieldButtons, type List, PageSize } from './Arguments';
import { Draft, type Path } from './draft';
import { ownRootsOf, sampleCall } from './own-roots';
import './builder.css';

interface Props {
  schema: GraphQLSchema;
  editor: EditorRef;
  onDocs(type: string): void;
}

/** What all rows of the tree share. */
export interface Tree {
  /** Undefined while the text does not parse. */
  draft?: Draft;
  change(work: (draft: Draft) => Draft): void;
}

/** More rows than anybody reads at once. */
const ROWS_SHOWN = 100;
/** Selected with a collection or a relation, to begin with. */
const STARTER_FIELDS_MAX = 4;
/** The tree follows the text after a pause in typing. */
const TYPED_MS = 150;

export default function Builder({ schema, editor, onDocs }: Props) {
  const read = () => Draft.at(activeTab()?.query ?? '', editor.current?.state.selection.main.head ?? 0);
  const [draft, setDraft] = useState(read);
  useEffect(() => {
    const timer = setTimeout(() => setDraft(read()), TYPED_MS);
    return () => clearTimeout(timer);
  }, [activeTab()?.query, activeId.value, editor.current?.state.selection.main.head]);

  const list = useMemo(() => {
    const change: Tree['change'] = work => {
      const present = read();
      const view = editor.current;
      if (!present || !view) return;
      // A mutation has no collections to read, and a subscription only one.
      const next = work(isRead(present) ? present : (Draft.at('', 0) as Draft));
      const roots = next.operation?.operation === 'subscription' ? next.operation.selectionSet.selections.length : 1;
      if (!isRead(present) || roots > 1)
        return void openTab({ query: work(Draft.at('', 0) as Draft).text, variables: '' });
      amendDocument(view, next.text);
      setDraft(next);
    };
    const tree = { draft: draft && !isRead(draft) ? Draft.at('', 0) : draft, change };
    return (
      <Rows label="Collections" items={collections.value}>
        {one => <Root key={one.name} schema={schema} collection={one} tree={tree} onDocs={onDocs} />}
      </Rows>
    );
  }, [draft, schema]);

  const functions = useMemo(() => <Functions schema={schema} />, [schema]);

  if (isEmpty.value) return <NoCollections />;
  if (collections.value.length === 0) {
    return (
      <div class="builder">
        <NothingReadable />
        {functions}
      </div>
    );
  }
  return (
    // The cursor may have moved to another operation.
    <div class="builder" onPointerEnter={() => setDraft(read())} onFocusIn={() => setDraft(read())}>
      <p class="muted" role="status">
        {draft ? 'Tick fields to build the query.' : 'The operation does not parse: fix it to keep using the builder.'}
      </p>
      {list}
      <ul>
        <HiddenCollections />
      </ul>
      {functions}
    </div>
  );
}

/** A function takes arguments, so a click opens a whole operation with its variables. */
function Functions({ schema }: { schema: GraphQLSchema }) {
  const roots = ownRootsOf(schema);
  if (roots.length === 0) return null;
  return (
    <>
      <h3>Functions</h3>
      <Rows label="Functions" items={roots}>
        {root => (
          <li key={`${root.operation} ${root.field.name}`}>
            <button
              type="button"
              class="builder-row builder-function"
              title={root.field.description ?? undefined}
              onClick={() => showTab(sampleCall(root))}
            >
              <span class="field ellipsis">{root.field.name}</span> <span class="muted">{root.operation}</span>
            </button>
          </li>
        )}
      </Rows>
    </>
  );
}

const isRead = ({ operation }: Draft) => operation?.operation !== 'mutation';

function NoCollections() {
  return (
    <div class="empty">
      <h2>No collections yet</h2>
      <p>Each collection that you create appears here, with fields to tick into a query.</p>
      <p>
        <a href={href('buckets')}>Buckets</a> work without a schema.
      </p>
    </div>
  );
}

function Rows<T>({ label, items, children }: { label: string; items: readonly T[]; children(item: T): VNode }) {
  const [shown, setShown] = useState(ROWS_SHOWN);
  return (
    <ul aria-label={label}>
      {items.slice(0, shown).map(children)}
      {items.length > shown && (
        <li class="muted">
          {items.length - shown} more: search by name, or{' '}
          <button type="button" class="link" onClick={() => setShown(shown + ROWS_SHOWN)}>
            show the next {Math.min(ROWS_SHOWN, items.length - shown)}
          </button>
        </li>
      )}
    </ul>
  );
}

function Root({ schema, collection, tree, onDocs }: { collection: Collection; tree: Tree } & Omit<Props, 'editor'>) {
  const field = schema.getQueryType()?.getFields()[collection.plural] as AnyField;
  return (
    <Branch field={field} path={[collection.plural]} tree={tree}>
      <p class="builder-about muted">
        {collection.description}{' '}
        <button type="button" class="link" onClick={() => onDocs(collection.name)}>
          About {collection.name}
        </button>
      </p>
    </Branch>
  );
}

export type AnyField = ReturnType<GraphQLObjectType['getFields']>[string];

const objectOf = (field: AnyField | undefined) => {
  const type = field && getNamedType(field.type);
  return isObjectType(type) ? type : undefined;
};

const isLeaf = (field: AnyField) => ['scalar', 'enum'].includes(fieldOf(field).kind);

/** Interfaces and unions need fragments, and are written in the editor. */
const fieldsOf = (type: GraphQLObjectType | undefined): AnyField[] =>
  Object.values(type?.getFields() ?? {}).filter(
    one => !one.args.some(isRequiredArgument) && (isLeaf(one) || objectOf(one)),
  );

interface RowProps {
  field: AnyField;
  path: Path;
  tree: Tree;
  /** The nearest list around it. */
  list?: List;
}

/** A list, a relation or an embedded value. The `nodes` of a list are not a level of their own. */
function Branch({ field, path, tree, list, children }: RowProps & { children?: ComponentChildren }) {
  const isSelected = tree.draft?.field(path) !== undefined;
  const [chosen, setOpen] = useState<boolean>();
  const isOpen = chosen ?? isSelected;
  const { kind, type } = fieldOf(field);
  const isList = kind === 'many';
  const typeName = isList ? `[${type}]` : type;
  const record = isList ? objectOf(objectOf(field)?.getFields().nodes) : objectOf(field);
  const toggle = () => {
    const leaves = fieldsOf(record).filter(isLeaf).slice(0, STARTER_FIELDS_MAX);
    const names = leaves.length > 0 ? leaves.map(one => one.name) : ['__typename'];
    tree.change(draft => (isSelected ? draft.unselect(path) : draft.select(isList ? [...path, 'nodes'] : path, names)));
    setOpen(undefined);
  };
  const inner: List | undefined = isList ? { field, path } : list;
  const count = isList ? objectOf(field)?.getFields().totalCount : undefined;
  return (
    <li>
      <div class="builder-row">
        <Tick name={field.name} isSelected={isSelected} tree={tree} toggle={toggle} />
        <button
          type="button"
          class="builder-open"
          aria-expanded={isOpen}
          aria-label={`Fields of ${field.name}: ${typeName}`}
          onClick={() => setOpen(!isOpen)}
        >
          <span class="type ellipsis">{typeName}</span>
        </button>
      </div>
      {isOpen && (
        // An open branch stays open when its last field is unticked.
        <div class="builder-branch" onChange={() => setOpen(true)}>
          {children}
          {inner && isList && <PageSize list={inner} tree={tree} />}
          <Rows label={`Fields of ${field.name}`} items={[...fieldsOf(record), ...(count ? [count] : [])]}>
            {one => {
              const Row = isLeaf(one) ? Leaf : Branch;
              const below = [...path, ...(isList && one !== count ? ['nodes'] : []), one.name];
              return (
                <Row key={below.join()} field={one} path={below} tree={tree} list={one === count ? undefined : inner} />
              );
            }}
          </Rows>
        </div>
      )}
    </li>
  );
}

function Leaf({ field, path, tree, list }: RowProps) {
  const isSelected = tree.draft?.field(path) !== undefined;
  const toggle = () => tree.change(draft => (isSelected ? draft.unselect(path) : draft.select(path)));
  const names = list && path.slice(list.path.length + 1);
  return (
    <li>
      <div class="builder-row" title={field.description?.replaceAll('`', '')}>
        <Tick name={field.name} isSelected={isSelected} tree={tree} toggle={toggle} />
        <span class="muted ellipsis builder-type">{String(field.type)}</span>
        {list && names && <FieldButtons list={list} names={names} tree={tree} />}
      </div>
      {list && names && <Condition list={list} names={names} tree={tree} />}
    </li>
  );
}

function Tick({ name, isSelected, tree, toggle }: { name: string; isSelected: boolean; tree: Tree; toggle(): void }) {
  return (
    <label>
      <input type="checkbox" checked={isSelected} disabled={!tree.draft} onChange={toggle} />
      <span class="field ellipsis">{name}</span>
    </label>
  );
}
