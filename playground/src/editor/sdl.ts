//! The language of schemas that people declare: colours, and completion of our directives, scalars and their own types.

import type { Completion, CompletionContext, CompletionResult } from '@codemirror/autocomplete';
import { EditorState, type Extension } from '@codemirror/state';
import { isAsked } from './ask';
import { graphqlText } from './graphql';

/** `abstract` is an interface or a union, `value` a value of an enum, and `root` a field of Query or Mutation. */
type Place = 'schema' | 'type' | 'abstract' | 'field' | 'enum' | 'value' | 'root';

interface Directive {
  name: string;
  on: Place[];
  /** What stands in its parentheses at first. */
  given?: string;
  info: string;
  args: string[];
}

const INDEX_IN_SQL = ['sql', 'expressions', 'options', 'include', 'predicate'];

/** As the server has them in schema/catalog/src/sdl/directive.rs, which a unit test compares. */
export const DIRECTIVES: Directive[] = [
  {
    name: 'collection',
    on: ['type', 'abstract'],
    info: 'Stores its values as records.',
    args: ['plural', 'name', 'operations'],
  },
  {
    name: 'unique',
    on: ['type', 'field'],
    info: 'No two records may have the same value.',
    args: ['fields', 'name', 'constraint', 'deferrable', ...INDEX_IN_SQL],
  },
  {
    name: 'index',
    on: ['type', 'field'],
    info: 'Makes filtering and sorting by it fast.',
    args: ['fields', 'name', 'kind', 'using', 'parameters', ...INDEX_IN_SQL],
  },
  {
    name: 'relation',
    on: ['field'],
    given: '(inverse: "")',
    info: 'Links to records of another collection.',
    args: ['inverse', 'onDelete', 'field', 'holdsReference'],
  },
  {
    name: 'default',
    on: ['field'],
    given: '(value: )',
    info: 'The value when none is given.',
    args: ['value', 'now', 'plus', 'uuid', 'json', 'key', 'sql'],
  },
  {
    name: 'check',
    on: ['type', 'field'],
    given: '(expr: {  })',
    info: 'A rule that every record must satisfy.',
    args: ['expr', 'message', 'sql', 'condition'],
  },
  {
    name: 'search',
    on: ['field'],
    info: 'Its words can be searched.',
    args: ['language', 'weight', 'per', 'analyzer'],
  },
  { name: 'synonyms', on: ['type'], given: '(words: [])', info: 'Words that find each other.', args: ['words'] },
  {
    name: 'vector',
    on: ['field'],
    given: '(dimensions: )',
    info: 'Lists can be sorted by the distance of this Vector.',
    args: ['dimensions', 'metric', 'approximate'],
  },
  { name: 'autoIncrement', on: ['field'], info: 'Increments with every new record.', args: ['start'] },
  { name: 'updatedAt', on: ['field'], info: 'The time of the last change.', args: [] },
  { name: 'readOnly', on: ['field'], info: 'Cannot be changed after it is set.', args: [] },
  { name: 'hidden', on: ['field'], info: 'Stored, but not part of the API.', args: [] },
  { name: 'encrypted', on: ['field'], info: 'Stored encrypted. The server needs a master key.', args: [] },
  {
    name: 'computed',
    on: ['field'],
    given: '(expr: "")',
    info: 'Calculated from other fields, or from related records.',
    args: ['expr', 'stored', 'sql', 'where', 'orderBy'],
  },
  {
    name: 'precision',
    on: ['field'],
    given: '(digits: 12, scale: 2)',
    info: 'How many digits a decimal has.',
    args: ['digits', 'scale'],
  },
  {
    name: 'rename',
    on: ['type', 'field', 'enum', 'value'],
    given: '(from: "")',
    info: 'Renames it and keeps its data.',
    args: ['from'],
  },
  {
    name: 'access',
    on: ['type', 'field'],
    given: '(to: [READ], role: "user")',
    info: 'Allows operations to a role, on all records or on those that match. LINK on a relation lets its other side change it.',
    args: ['to', 'role', 'where', 'check'],
  },
  {
    name: 'condition',
    on: ['type'],
    given: '(name: "", where: {  })',
    info: 'Defines a filter that rules can share.',
    args: ['name', 'where'],
  },
  {
    name: 'deprecated',
    on: ['field', 'root', 'value'],
    given: '(reason: "")',
    info: 'Marks it as deprecated for clients. It keeps working.',
    args: ['reason'],
  },
  {
    name: 'account',
    on: ['type'],
    given: '(login: "email")',
    info: 'Makes its records the users that can sign in.',
    args: ['login', 'role', 'subject', 'verified', 'mail', 'methods'],
  },
  {
    name: 'function',
    on: ['root'],
    given: '(role: "user")',
    info: 'Runs the export of the module that has this name, for callers with the role.',
    args: ['role', 'clock'],
  },
  {
    name: 'action',
    on: ['root'],
    given: '(role: "user")',
    info: 'Runs the export of this name outside any transaction, so that it can wait for another service.',
    args: ['role'],
  },
  {
    name: 'trigger',
    on: ['type'],
    given: '(run: "")',
    info: 'Runs an export of the module in each transaction that changes its records.',
    args: ['run', 'on'],
  },
  {
    name: 'hook',
    on: ['schema'],
    given: '(name: "", run: "", secret: "")',
    info: 'Runs an export of the module for each verified request to /hooks/NAME.',
    args: ['name', 'run', 'secret', 'methods'],
  },
  {
    name: 'schedule',
    on: ['schema'],
    given: '(run: "", every: "P1D")',
    info: 'Runs an export of the module at an interval, or by a cron line in a time zone.',
    args: ['run', 'every', 'offset', 'cron', 'timeZone'],
  },
  {
    name: 'history',
    on: ['type'],
    given: '(retain: "P30D")',
    info: 'Keeps earlier versions of its records, to read and restore them.',
    args: ['retain'],
  },
  {
    name: 'ttl',
    on: ['type'],
    given: '(field: "expiresAt")',
    info: 'Deletes a record at the time in a field, or a duration after it.',
    args: ['field', 'after'],
  },
  { name: 'largeCascade', on: ['type'], info: 'Lets a delete cascade to any number of records.', args: [] },
  {
    name: 'bucket',
    on: ['schema'],
    given: '(name: "", to: [READ], role: "user")',
    info: 'Opens a key-value bucket to a role: all of it, or the keys of each owner.',
    args: ['name', 'to', 'role', 'owner'],
  },
  {
    name: 'table',
    on: ['type', 'field'],
    given: '(name: "")',
    info: 'Sets the names of its table and its primary key in SQL. On a many-to-many relation, it sets the name of the join table.',
    args: ['name', 'schema', 'key'],
  },
  {
    name: 'column',
    on: ['field'],
    given: '(name: "")',
    info: 'Its column in SQL: the name, the type, a default for INSERT, or the key that a reference shows.',
    args: ['name', 'type', 'default', 'references'],
  },
  {
    name: 'sql',
    on: ['enum', 'value'],
    given: '(name: "")',
    info: 'The name of an enum, or the text of one of its values, in SQL.',
    args: ['name', 'schema'],
  },
  {
    name: 'foreignKey',
    on: ['field'],
    given: '(name: "")',
    info: 'The constraint of a reference in SQL: its name, when it is checked, and what a change of the key does.',
    args: ['name', 'onUpdate', 'deferrable', 'matchFull', 'order', 'types'],
  },
  {
    name: 'sequence',
    on: ['field', 'schema'],
    given: '(name: "")',
    info: 'The sequence behind @autoIncrement in SQL: its name, its kind and its bounds.',
    args: ['name', 'kind', 'schema', 'bytes', 'start', 'min', 'max', 'cycle', 'cache'],
  },
  {
    name: 'sqlComment',
    on: ['type'],
    given: '(constraint: "", text: "")',
    info: 'The comment on a constraint in SQL.',
    args: ['constraint', 'text'],
  },
  {
    name: 'migrated',
    on: ['schema'],
    given: '(to: "")',
    info: 'The last data migration that this schema needs.',
    args: ['to'],
  },
  { name: 'strict', on: ['schema'], info: 'Rejects likely mistakes, such as a list without a size.', args: [] },
  {
    name: 'sqlSchema',
    on: ['schema'],
    given: '(name: "")',
    info: 'Declares an SQL schema other than public.',
    args: ['name'],
  },
  {
    name: 'convert',
    on: ['field'],
    given: '(from: [""])',
    info: 'Fills a new reference from the key values in removed fields, or new fields from a removed reference.',
    args: ['from'],
  },
];

const SCALAR_NAMES =
  'ID String Int Float Boolean BigInt Decimal DateTime Date Duration UUID Bytes JSON Email CountryCode GeoPoint Vector';
/** `File` is an embedded type, but needs no declaration either. */
export const SCALARS = [...SCALAR_NAMES.split(' '), 'File'];
const METRICS = ['COSINE', 'EUCLIDEAN', 'DOT'];
const OPERATIONS = ['READ', 'CREATE', 'UPDATE', 'DELETE', 'LINK', 'SUBSCRIBE', 'HISTORY'];
const EVENTS = ['CREATED', 'UPDATED', 'DELETED'];
const METHODS = ['GET', 'POST', 'PUT', 'PATCH', 'DELETE'];
const SIGN_IN_METHODS = ['PASSWORD', 'CODE', 'PROVIDER', 'PASSKEY'];
const INTERVALS = ['PT1M', 'PT15M', 'PT1H', 'P1D', 'P7D'];
const KEYWORDS = ['type', 'enum', 'interface', 'union', 'input', 'extend type', 'extend schema'];
const DURATIONS = ['PT1H', 'P1D', 'P7D', 'P30D', 'P90D', 'P365D'];
const ON_DELETE = ['RESTRICT', 'CASCADE', 'SET_NULL'];
const COLUMN_TYPES = 'smallint real numeric varchar char timestamp timestamptz time json jsonb enum inet halfvec';
const STRINGS_AND_COMMENTS = /"""[\s\S]*?"""|"(?:\\.|[^"\\\n])*"|#.*/g;

/** Names of the types that a text declares, and that a field can have. */
export const typesOf = (text: string): string[] =>
  [...text.matchAll(/^\s*(?:type|enum|interface|union|input)\s+(?!(?:Query|Mutation)\b)([A-Za-z_]\w*)/gm)].map(
    match => match[1] as string,
  );

const options = (names: string[], type: string): Completion[] => names.map(label => ({ label, type }));

/** What a directive at the end of `text` applies to. An input takes none. */
function placeOf(text: string): Place | undefined {
  // Descriptions and arguments hold braces and keywords that declare nothing.
  const outline = text.replace(STRINGS_AND_COMMENTS, '').replace(/\([^()]*\)/g, '');
  const [head = '', body] = outline.slice(outline.lastIndexOf('}') + 1).split('{');
  const keyword = head.match(/\b(schema|type|interface|union|enum|input)\b/g)?.at(-1);
  if (keyword === 'input') return undefined;
  if (/\btype\s+(Query|Mutation)\s*(@\w*)?$/.test(head)) return body === undefined ? undefined : 'root';
  if (body !== undefined) return keyword === 'enum' ? 'value' : 'field';
  if (keyword === 'interface' || keyword === 'union') return 'abstract';
  return keyword === 'schema' || keyword === 'type' || keyword === 'enum' ? keyword : 'field';
}

/** What can stand where the cursor is in a declared schema. */
export function completeSdl(context: CompletionContext): CompletionResult | null {
  const line = context.state.doc.lineAt(context.pos);
  const before = line.text.slice(0, context.pos - line.from);
  const word = context.matchBefore(/\w*$/);
  const from = word?.from ?? context.pos;

  const directive = /@\w*$/.exec(before);
  if (directive) {
    const place = placeOf(context.state.sliceDoc(0, context.pos));
    return {
      from: context.pos - directive[0].length,
      // In this order, which begins with what is needed most.
      options: DIRECTIVES.filter(one => place && one.on.includes(place)).map((one, at) => ({
        boost: -at,
        label: `@${one.name}`,
        apply: `@${one.name}${one.given ?? ''}`,
        info: one.info,
        type: 'keyword',
      })),
    };
  }
  if (/onDelete:\s*\w*$/.test(before)) return { from, options: options(ON_DELETE, 'enum') };
  if (/@index\([^()]*\bkind:\s*\w*$/.test(before)) return { from, options: options(['TRIGRAM', 'GEO'], 'enum') };
  if (/@vector\([^()]*\bmetric:\s*\w*$/.test(before)) return { from, options: options(METRICS, 'enum') };
  if (/@(access|bucket)\([^()]*\bto:\s*(\[[\w\s,]*|\w*)$/.test(before))
    return { from, options: options(OPERATIONS, 'enum') };
  if (/@(access|bucket)\([^()]*\brole:\s*(\[\s*("[^"]*"[\s,]*)*)?"\w*$/.test(before))
    return { from, options: options(['user', 'public'], 'enum') };
  if (/@(function|action)\([^()]*\brole:\s*(\[\s*("[^"]*"[\s,]*)*)?"\w*$/.test(before))
    return { from, options: options(['user', 'public', 'admin'], 'enum') };
  if (/@hook\([^()]*\bmethods:\s*(\[[\w\s,]*|\w*)$/.test(before)) return { from, options: options(METHODS, 'enum') };
  if (/@account\([^()]*\bmethods:\s*(\[[\w\s,]*|\w*)$/.test(before))
    return { from, options: options(SIGN_IN_METHODS, 'enum') };
  if (/@trigger\([^()]*\bon:\s*(\[[\w\s,]*|\w*)$/.test(before)) return { from, options: options(EVENTS, 'enum') };
  if (/@schedule\([^()]*\bevery:\s*"\w*$/.test(before)) return { from, options: options(INTERVALS, 'enum') };
  if (/@(history|ttl)\([^()]*\b(retain|after):\s*"\w*$/.test(before))
    return { from, options: options(DURATIONS, 'enum') };
  const variable = /@(?:access|bucket|default)\([^()]*"(\$[\w.]*)$/.exec(before)?.[1];
  if (variable) return { from: context.pos - variable.length, options: options(['$user.id', '$jwt.sub'], 'variable') };
  // An SQL default such as "now()" has parentheses that do not end the directive.
  const call = before.replace(STRINGS_AND_COMMENTS, '""');
  if (/@column\([^()]*\btype:\s*"\w*$/.test(call)) return { from, options: options(COLUMN_TYPES.split(' '), 'enum') };
  const within = /@(\w+)\((?:[^()]*,)?\s*\w*$/.exec(call);
  if (within) {
    const known = DIRECTIVES.find(one => one.name === within[1]);
    return known
      ? { from, options: known.args.map(label => ({ label, apply: `${label}: `, type: 'property' })) }
      : null;
  }
  if (/:\s*\[?\w*$/.test(before) && !before.includes('@')) {
    return { from, options: [...options(typesOf(context.state.doc.toString()), 'type'), ...options(SCALARS, 'type')] };
  }
  if (/^\w*$/.test(before) && (isAsked(context) || from < context.pos)) {
    return { from, options: options(KEYWORDS, 'keyword') };
  }
  return null;
}

export const sdlLanguage = (): Extension => [
  graphqlText(),
  EditorState.languageData.of(() => [{ autocomplete: completeSdl }]),
];
