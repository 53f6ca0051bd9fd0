//! The schema's documentation: the collections first, then every type, and a search over types and fields.

import type {
  GraphQLArgument,
  GraphQLField,
  GraphQLInputField,
  GraphQLNamedType,
  GraphQLSchema,
  GraphQLType,
} from 'graphql';
import { getNamedType, isEnumType, isInputObjectType, isInterfaceType, isObjectType, isUnionType } from 'graphql';
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { isEmpty, schema as schemaSignal, schemaTrouble } from '../../state/server';
import type { EditorRef } from '../../ui/Editor';
import { onDemand } from '../../ui/onDemand';
import { Prose } from '../../ui/Prose';
import { HiddenFields } from '../Hidden';

const Builder = onDemand(() => import('./Builder'));

export interface DocsPlace {
  type: string;
  field?: string;
}

const FOUND_MAX = 60;

/** More fields than anybody reads. With 500 collections Query alone has a thousand, which takes a second to draw. */
const FIELDS_SHOWN = 100;

type AnyField = GraphQLField<unknown, unknown> | GraphQLInputField;

const fieldsOf = (type: GraphQLNamedType): AnyField[] =>
  isObjectType(type) || isInterfaceType(type) || isInputObjectType(type) ? Object.values(type.getFields()) : [];

/** Types and fields whose names hold the text: what is named exactly so first, then what begins with it, short names first. */
export function find(schema: GraphQLSchema, text: string): DocsPlace[] {
  const wanted = text.toLowerCase();
  const found: { place: DocsPlace; cost: number }[] = [];
  const consider = (name: string, place: DocsPlace, handicap: number) => {
    const at = name.toLowerCase().indexOf(wanted);
    if (at < 0) return;
    found.push({ place, cost: name.length === wanted.length ? handicap : 1 + at + name.length / 20 + handicap });
  };
  for (const type of Object.values(schema.getTypeMap())) {
    if (type.name.startsWith('__')) continue;
    consider(type.name, { type: type.name }, 0);
    for (const field of fieldsOf(type)) consider(field.name, { type: type.name, field: field.name }, 0.5);
  }
  return found
    .sort((a, b) => a.cost - b.cost)
    .slice(0, FOUND_MAX)
    .map(one => one.place);
}

interface Props {
  /** Without a place, the collections are shown. */
  at?: DocsPlace;
  go(place?: DocsPlace): void;
  editor: EditorRef;
}

export function Docs({ at, go, editor }: Props) {
  const schema = schemaSignal.value;
  const [text, setText] = useState('');
  const found = useMemo(() => (schema && text.trim() ? find(schema, text.trim()) : undefined), [schema, text]);
  const type = at && schema?.getType(at.type);
  const list = useRef<HTMLDivElement>(null);
  useEffect(() => {
    list.current?.querySelector('.hit')?.scrollIntoView({ block: 'center' });
  }, [at, type]);
  const show = (place?: DocsPlace) => {
    setText('');
    go(place);
  };
  return (
    <>
      <div class="bar small">
        <input
          id="docs-search"
          class="grow"
          type="search"
          aria-label="Search the schema"
          placeholder="Search the schema"
          value={text}
          onInput={event => setText(event.currentTarget.value)}
        />
      </div>
      <div ref={list} class="grow scroll pad" role="region" aria-label="Documentation" tabIndex={0}>
        {!schema && <p class="muted">{schemaTrouble.value || 'Loading the schema'}</p>}
        {found && (
          <ul class="fields" aria-label="Found">
            {found.map(place => (
              <li key={`${place.type}.${place.field}`}>
                <button type="button" class="link mono" onClick={() => show(place)}>
                  {place.type}
                  {place.field && <span class="field">.{place.field}</span>}
                </button>
              </li>
            ))}
            {found.length === 0 && <li class="muted">No matches</li>}
          </ul>
        )}
        {!found && schema && (
          <>
            <Roots schema={schema} type={type ?? undefined} go={show} />
            {type ? (
              <TypeDocs schema={schema} type={type} field={at?.field} go={show} />
            ) : (
              <Builder schema={schema} editor={editor} onDocs={name => show({ type: name })} />
            )}
          </>
        )}
      </div>
    </>
  );
}

interface TypeProps {
  schema: GraphQLSchema;
  type: GraphQLNamedType;
  field?: string;
  go(place: DocsPlace): void;
}

function Roots({ schema, type, go }: { schema: GraphQLSchema; type?: GraphQLNamedType; go: Props['go'] }) {
  const roots = [schema.getQueryType(), schema.getMutationType(), schema.getSubscriptionType()];
  return (
    <p class="docs-roots">
      {[undefined, ...roots.flatMap(root => root?.name ?? [])].map(name => (
        <button
          key={name ?? ''}
          type="button"
          class="link"
          aria-current={name === type?.name ? 'true' : undefined}
          onClick={() => go(name ? { type: name } : undefined)}
        >
          {name ?? 'Collections'}
        </button>
      ))}
    </p>
  );
}

function Description({ text }: { text: string | null | undefined }) {
  if (!text) return null;
  return (
    <p class="muted">
      <Prose text={text} />
    </p>
  );
}

function TypeDocs({ schema, type, field, go }: TypeProps) {
  // Without collections, the server describes Query by how to use the command line.
  const isUndescribed = isEmpty.value && type === schema.getQueryType();
  return (
    <>
      <h2>{type.name}</h2>
      {!isUndescribed && <Description text={type.description} />}
      <ul class="fields">
        <Fields key={type.name} type={type} hit={field} go={go} />
        <HiddenFields type={type.name} />
        {isEnumType(type) &&
          type.getValues().map(value => (
            <li key={value.name}>
              <code class="type">{value.name}</code>
              <Description text={value.description} />
            </li>
          ))}
        {isUnionType(type) &&
          type.getTypes().map(one => (
            <li key={one.name}>
              <TypeLink type={one} go={go} />
            </li>
          ))}
      </ul>
    </>
  );
}

/** The first fields, those up to the one that is looked for, and more when they are asked for. */
function Fields({ type, hit, go }: { type: GraphQLNamedType; hit?: string; go: TypeProps['go'] }) {
  const [wanted, setWanted] = useState(FIELDS_SHOWN);
  const fields = useMemo(() => fieldsOf(type), [type]);
  const shown = Math.max(wanted, fields.findIndex(one => one.name === hit) + 1);
  // The page is rendered with each letter that is typed in the operation: these are not, until they change.
  const drawn = useMemo(
    () => fields.slice(0, shown).map(one => <FieldDocs key={one.name} field={one} hit={one.name === hit} go={go} />),
    [fields, shown, hit],
  );
  const more = Math.min(FIELDS_SHOWN, fields.length - shown);
  return (
    <>
      {drawn}
      {more > 0 && (
        <li>
          <p>
            {fields.length - shown} more: search by name, or{' '}
            <button type="button" class="link" onClick={() => setWanted(shown + FIELDS_SHOWN)}>
              show the next {more}
            </button>
          </p>
        </li>
      )}
    </>
  );
}

/** A few arguments are read at a glance; more are shown when they are asked for. */
const ARGUMENTS_SHOWN = 2;

function FieldDocs({ field, hit, go }: { field: AnyField; hit: boolean; go: TypeProps['go'] }) {
  const args: readonly GraphQLArgument[] = 'args' in field ? field.args : [];
  const [isOpen, setOpen] = useState(hit || args.length <= ARGUMENTS_SHOWN);
  useEffect(() => {
    if (hit) setOpen(true);
  }, [hit]);
  return (
    <li class={hit ? 'hit' : ''}>
      <code>
        <span class="field">{field.name}</span>
        {args.length > 0 && (
          <button
            type="button"
            class="link muted"
            aria-expanded={isOpen}
            aria-label={`Arguments of ${field.name}`}
            onClick={() => setOpen(!isOpen)}
          >
            ({isOpen ? '…' : `${args.length} args`})
          </button>
        )}
        : <TypeLink type={field.type} go={go} />
      </code>
      <Description text={field.description} />
      {isOpen &&
        args.map(arg => (
          <code key={arg.name} class="argument" title={arg.description?.replaceAll('`', '')}>
            {arg.name}: <TypeLink type={arg.type} go={go} />
          </code>
        ))}
    </li>
  );
}

function TypeLink({ type, go }: { type: GraphQLType; go: TypeProps['go'] }) {
  const { name } = getNamedType(type);
  return (
    <button type="button" class="link" onClick={() => go({ type: name })}>
      {String(type)}
    </button>
  );
}
