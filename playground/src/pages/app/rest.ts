//! An operation as the REST request that reads or writes the same, or the reason why there is none.

import { type Collection, fieldNamed, type Input } from '../../collection';
import { PAGE_MAX } from '../data/read';
import { type Api, type Call, callOf, onlyArguments, onlyMember, type Selected, sortKeysOf } from './call';
import { curlCommand, jsonBody, shellWord } from './curl';
import { type AppRequest, NoSnippet, type Snippet } from './request';
import { isMembers, json, type Members, membersOf, type Value } from './value';

type Parameter = [name: string, value: string];

interface Rest {
  method: 'GET' | 'POST' | 'PATCH' | 'DELETE';
  id?: string;
  parameters: Parameter[];
  body?: Value;
  notes?: string[];
}

/** The server's limits of `fields`. */
const RELATIONS_MAX = 4;
const PATHS_MAX = 200;
const PAGING = ['first', 'after', 'last', 'before', 'offset'];
/** The operators whose operand is one value. */
const PLAIN_OPERATORS = /^(eq|ne|gte?|lte?|contains|startsWith|endsWith|matches|regex|ignoreCase|isNull|isEmpty|has)$/;
const ADDS_ID = 'REST adds the id to every record.';

export function rest(request: AppRequest, api: Api): Snippet {
  const call = callOf(request, api);
  const plain = translate(call);
  const { consistency, idempotent } = Object.fromEntries(call.directives);
  if (consistency) plain.parameters.push(['consistency', String(consistency.level).toLowerCase()]);
  if (consistency?.maxStaleness) plain.parameters.push(['maxStaleness', String(consistency.maxStaleness)]);
  const { method, id, parameters, body, notes = [] } = withSearch(plain, call.root.args.search);
  const headers = { ...request.headers, ...(idempotent && { 'idempotency-key': String(idempotent.key) }) };
  const url = `${request.url}/rest/${call.collection.plural}${id === undefined ? '' : `/${encodeURIComponent(id)}`}`;
  const code = body
    ? curlCommand({ ...request, headers }, `-s -X ${method}`, url + searchOf(parameters), jsonBody(json(body)))
    : curlCommand(
        { ...request, headers },
        method === 'GET' ? '-sG' : `-sG -X ${method}`,
        url,
        parameters.map(([name, value]) => `--data-urlencode ${shellWord(`${name}=${value}`)}`),
      );
  return { code, notes };
}

/** The options of a search fit only into a body. */
const withSearch = (list: Rest, search: Value | undefined): Rest =>
  search
    ? {
        ...list,
        method: 'POST',
        id: 'search',
        parameters: [],
        body: { search, ...Object.fromEntries(list.parameters) },
      }
    : list;

const searchOf = (parameters: Parameter[]): string =>
  parameters.length === 0 ? '' : `?${new URLSearchParams(parameters)}`.replaceAll('%2C', ',');

function translate(call: Call): Rest {
  const { verb, root, collection } = call;
  const only = (...known: string[]) => onlyArguments(root, known, 'REST');
  switch (verb) {
    case 'list':
      return list(call);
    case 'get':
      return get(call);
    case 'create':
    case 'createMany': {
      only('data');
      const { data } = root.args;
      const record = (one: Value | undefined) => bodyOf(one, collection.create, 'POST');
      const parameters = returned(call, verb === 'create' ? collection.payload : collection.plural);
      const body = Array.isArray(data) ? data.map(record) : record(data);
      return { method: 'POST', parameters, body, notes: [ADDS_ID] };
    }
    case 'update': {
      only('by', 'data');
      const body = bodyOf(root.args.data, collection.update, 'PATCH');
      return {
        method: 'PATCH',
        id: idOf(root),
        parameters: returned(call, collection.payload),
        body,
        notes: [ADDS_ID],
      };
    }
    case 'delete':
      only('by');
      onlySelected(root, ['deletedId']);
      return { method: 'DELETE', id: idOf(root), parameters: [], notes: ['The response is 204, without a body.'] };
    case 'updateMany':
    case 'deleteMany': {
      only('where', 'data', 'maxAffected');
      onlySelected(root, ['affectedCount']);
      const parameters: Parameter[] = [['where', json(root.args.where ?? {})], ...given(root, ['maxAffected'])];
      if (verb === 'deleteMany') return { method: 'DELETE', parameters };
      return { method: 'PATCH', parameters, body: bodyOf(root.args.data, collection.update, 'PATCH') };
    }
  }
}

function list({ root, collection }: Call): Rest {
  onlyArguments(root, ['where', 'search', 'orderBy', ...PAGING], 'REST');
  onlySelected(root, ['nodes', 'pageInfo', 'totalCount']);
  const order = sortKeysOf(root.args.orderBy).map(({ path, descending, nullsFirst }) => {
    if (descending === nullsFirst) throw new NoSnippet('REST cannot choose where nulls are sorted.');
    return `${descending ? '-' : ''}${path.join('.')}`;
  });
  const parameters = filtersOf(collection, root.args.where);
  if (order.length > 0) parameters.push(['orderBy', order.join(',')]);
  parameters.push(...given(root, PAGING));
  // In GraphQL such a list is whole, and REST would return its first page.
  const isUnsized = !['first', 'last', 'search'].some(name => name in root.args) && !named(root, 'pageInfo');
  if (isUnsized && named(root, 'nodes')) parameters.push(['first', String(PAGE_MAX)]);
  if (named(root, 'totalCount')) parameters.push(['totalCount', 'true']);
  parameters.push(fieldsOf(named(root, 'nodes')));
  return { method: 'GET', parameters, notes: ['REST adds the id to every record, and pageInfo to every list.'] };
}

function get({ root }: Call): Rest {
  const [key, value] = onlyMember(root.args.by);
  if (key === 'id') return { method: 'GET', id: String(value), parameters: [fieldsOf(root)], notes: [ADDS_ID] };
  if (typeof value === 'object') throw new NoSnippet(`REST cannot find a record by the key ${key}.`);
  return {
    method: 'GET',
    parameters: [[`${key}.eq`, String(value)], fieldsOf(root)],
    notes: [`REST finds a unique key with a filter: the response is a list of this record, or empty. ${ADDS_ID}`],
  };
}

function idOf(root: Selected): string {
  const [key, value] = onlyMember(root.args.by);
  if (key !== 'id') throw new NoSnippet(`REST changes one record by its id, not by ${key}.`);
  return String(value);
}

const named = ({ below }: Selected, name: string) => below.find(one => one.name === name);

const given = ({ args }: Selected, names: string[]): Parameter[] =>
  names.filter(name => name in args).map(name => [name, String(args[name])]);

function onlySelected({ name, below }: Selected, known: readonly string[]): void {
  const other = below.find(one => !known.includes(one.name));
  if (other) throw new NoSnippet(`REST does not return ${other.name} of ${name}.`);
  if (below.some(one => one.alias)) throw new NoSnippet('REST has no aliases.');
}

/** What a write returns. */
function returned({ root }: Call, field: string): Parameter[] {
  onlySelected(root, [field]);
  return [fieldsOf(named(root, field))];
}

/** A parameter for each condition if all are simple, because that is easier to read; otherwise `where`. */
function filtersOf(collection: Collection, where: Value | undefined): Parameter[] {
  if (!isMembers(where)) return [];
  const parameters: Parameter[] = [];
  for (const [name, operators] of Object.entries(where)) {
    const field = fieldNamed(collection, name);
    const isPlain = (field?.kind === 'scalar' || field?.kind === 'enum') && field.type !== 'JSON';
    if (!isPlain || !isMembers(operators)) return [['where', json(where)]];
    for (const [operator, operand] of Object.entries(operators)) {
      if (!PLAIN_OPERATORS.test(operator) || typeof operand === 'object' || operand === '')
        return [['where', json(where)]];
      parameters.push([`${name}.${operator}`, String(operand)]);
    }
  }
  return parameters;
}

function fieldsOf(record: Selected | undefined): Parameter {
  const paths = record ? pathsOf(record, 0) : ['id'];
  if (paths.length > PATHS_MAX) throw new NoSnippet(`REST selects at most ${PATHS_MAX} fields by name.`);
  return ['fields', paths.join(',')];
}

function pathsOf(parent: Selected, relations: number): string[] {
  if (relations > RELATIONS_MAX) throw new NoSnippet(`REST follows at most ${RELATIONS_MAX} relations in a row.`);
  if (parent.name === '_meta') onlySelected(parent, ['version', 'createdAt', 'updatedAt']);
  return parent.below.flatMap(field => {
    if (field.alias) throw new NoSnippet('REST has no aliases.');
    if (Object.keys(field.args).length > 0)
      throw new NoSnippet(`REST cannot filter, sort or page ${field.name} inside another record.`);
    if (field.below.length === 0) return [field.name];
    if (field.kind === 'many') onlySelected(field, ['nodes', 'pageInfo']);
    const record = field.kind === 'many' ? named(field, 'nodes') : field;
    const below = record ? pathsOf(record, relations + (field.kind === 'value' ? 0 : 1)) : ['id'];
    return below.map(path => `${field.name}.${path}`);
  });
}

function bodyOf(data: Value | undefined, inputs: readonly Input[], method: 'POST' | 'PATCH'): Members {
  return membersOf(
    Object.entries(isMembers(data) ? data : {}).map(([name, value]) => {
      const input = inputs.find(one => one.name === name);
      if (input?.kind === 'relation') return [name, relationOf(input, value)];
      if (method === 'PATCH' && isMembers(value))
        throw new NoSnippet(`The operation replaces ${name}, and a PATCH would merge into it.`);
      return [name, value];
    }),
  );
}

function relationOf({ name, many }: Input, value: Value): Value {
  const actions = isMembers(value) ? value : {};
  const names = Object.keys(actions).sort().join();
  const keys = [actions.connect ?? [], actions.disconnect ?? [], actions.set ?? []].flat();
  const isSimple = keys.every(key => isMembers(key) && Object.values(key).every(one => typeof one !== 'object'));
  if (isSimple && !many && names === 'connect') return actions.connect as Value;
  if (isSimple && many && names === 'set') return actions.set as Value;
  if (isSimple && many && ['connect', 'disconnect', 'connect,disconnect'].includes(names)) return actions;
  throw new NoSnippet(`Only links to existing records are translated, and ${name} does more than that.`);
}
