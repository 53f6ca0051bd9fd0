//! An operation as the SQL that reads or writes the same records, or the reason why there is none.

import { getNamedType, isInputObjectType } from 'graphql';
import { fieldNamed } from '../../collection';
import { identifier } from '../sql/names';
import { type Call, callOf, onlyArguments, onlyMember, type Selected, type SortKey, sortKeysOf } from './call';
import { conditionsOf, countOf } from './condition';
import { type AppRequest, NoSnippet, type Snippet, unsentHeaders } from './request';
import { Scope, type Source, type SqlApi, sqlLiteral } from './tables';
import { isMembers, type Members, type Value } from './value';

/** The server's default for a list with `pageInfo`. Without that, a list without a size is whole. */
const PAGE_DEFAULT = 20;
const LINE_CHARS_MAX = 80;

export function sql(request: AppRequest, api: SqlApi): Snippet {
  const call = callOf(request, api);
  const [directive] = call.directives.keys();
  if (directive) throw new NoSnippet(`SQL has no @${directive}.`);
  const notes = unsentHeaders(request);
  const statement = (write: (table: Table) => string[]) => {
    const scope = new Scope(api);
    return `${scope.finish(write(new Table(scope.source(call.collection.name), notes)).join('\n'))};`;
  };
  return { code: writersOf(call, notes).map(statement).join('\n\n'), notes };
}

function writersOf({ verb, root, collection }: Call, notes: string[]): ((table: Table) => string[])[] {
  const only = (...known: string[]) => onlyArguments(root, known, 'SQL');
  const { where, by, data } = root.args;
  switch (verb) {
    case 'list': {
      only('where', 'orderBy', 'first', 'offset');
      const args = root.below.some(part => part.name === 'pageInfo')
        ? { first: PAGE_DEFAULT, ...root.args }
        : root.args;
      return root.below.flatMap(part => {
        if (part.name === 'nodes') return [(table: Table) => table.page(part, args)];
        if (part.name === 'totalCount') return [(table: Table) => table.count(where)];
        if (part.name !== 'pageInfo' || root.below.length === 1)
          throw new NoSnippet(`Only nodes and totalCount are translated, not ${part.name}.`);
        notes.push('SQL has no pageInfo: read additional pages with OFFSET.');
        return [];
      });
    }
    case 'get':
      return [table => table.one(root, by)];
    case 'create':
      only('data');
      return [table => [...table.insert(data), ...table.returning(root, collection.payload)]];
    case 'update':
    case 'delete':
      only('by', 'data', 'increment');
      notes.push('If there is no such record, GraphQL fails and SQL changes no row.');
      return [
        table => [
          ...(verb === 'update' ? table.update(root.args) : [`DELETE FROM ${table.source.from}`]),
          ...table.where(keyFilter(by)),
          ...table.returning(root, collection.payload),
        ],
      ];
    default:
      throw new NoSnippet('Only a write of one record is translated.');
  }
}

function keyFilter(by: Value | undefined): Members {
  const [name, value] = onlyMember(by);
  if (typeof value === 'object') throw new NoSnippet(`The key ${name} is not translated.`);
  return { [name]: { eq: value } };
}

function clause(keyword: string, items: string[]): string {
  const line = `${keyword} ${items.join(', ')}`;
  return line.length <= LINE_CHARS_MAX ? line : `${keyword}\n  ${items.join(',\n  ')}`;
}

/** Writes one statement on the table of a collection. */
class Table {
  /** The to-one relations that are joined, by their path. */
  readonly #joins = new Map<string, { target: Source; line: string }>();

  constructor(
    readonly source: Source,
    readonly notes: string[],
  ) {}

  page(nodes: Selected, { where, orderBy, first, offset }: Members): string[] {
    const columns = this.#columns(this.source, nodes.below, [], []);
    const order = this.#order(sortKeysOf(orderBy));
    const limit = [first !== undefined && `LIMIT ${first}`, offset && `OFFSET ${offset}`].filter(Boolean).join(' ');
    return [
      clause('SELECT', columns),
      ...this.#from(),
      ...this.where(where),
      clause('ORDER BY', order),
      ...(limit ? [limit] : []),
    ];
  }

  count(where: Value | undefined): string[] {
    return ['SELECT count(*) AS total_count', ...this.#from(), ...this.where(where)];
  }

  one(record: Selected, by: Value | undefined): string[] {
    const columns = this.#columns(this.source, record.below, [], []);
    return [clause('SELECT', columns), ...this.#from(), ...this.where(keyFilter(by))];
  }

  where(filter: Value | undefined): string[] {
    const conditions = conditionsOf(this.source, filter);
    return conditions.length > 0 ? [`WHERE ${conditions.join('\n  AND ')}`] : [];
  }

  insert(data: Value | undefined): string[] {
    const values = this.#values(data);
    if (values.length === 0) return [`INSERT INTO ${this.source.from} DEFAULT VALUES`];
    return [
      `INSERT INTO ${this.source.from} (${values.map(([name]) => name).join(', ')})`,
      `VALUES (${values.map(([, value]) => value).join(', ')})`,
    ];
  }

  update({ data, increment }: Members): string[] {
    const changes = [
      ...this.#values(data).map(([name, value]) => `${name} = ${value}`),
      ...this.#values(increment).map(([name, value]) => `${name} = ${name} + ${value}`),
    ];
    if (changes.length === 0) throw new NoSnippet('The update changes no field.');
    const nullable = Object.keys(increment ?? {}).find(name => this.source.column([name]).nullable);
    if (nullable) throw new NoSnippet(`An increment of a null ${nullable} fails, and in SQL it would not.`);
    return [`UPDATE ${this.source.from}`, clause('SET', changes)];
  }

  returning(payload: Selected, recordField: string): string[] {
    const columns = payload.below.flatMap(({ name, below }) => {
      if (name === 'deletedId') return [this.source.name(this.source.column(['id']))];
      if (name !== recordField) throw new NoSnippet(`SQL does not return ${name} of a write.`);
      if (below.some(one => one.kind === 'reference' || one.kind === 'many'))
        throw new NoSnippet('SQL does not return the related records of a write.');
      return this.#columns(this.source, below, [], []);
    });
    return [clause('RETURNING', columns)];
  }

  #values(data: Value | undefined): [string, string][] {
    return Object.entries(isMembers(data) ? data : {}).map(([name, value]) => {
      const { kind } = fieldNamed(this.source.collection, name) ?? {};
      if (kind !== 'scalar' && kind !== 'enum')
        throw new NoSnippet(`Writes of relations and embedded values, such as ${name}, are not translated.`);
      const column = this.source.column([name]);
      return [identifier(column.name), sqlLiteral(value, column.type)];
    });
  }

  #from(): string[] {
    return [`FROM ${this.source.from}`, ...[...this.#joins.values()].map(join => join.line)];
  }

  #join(source: Source, name: string): Source {
    const key = `${source.alias}.${name}`;
    if (!this.#joins.has(key)) {
      const { target, from, on } = source.related(name);
      this.#joins.set(key, { target, line: `LEFT JOIN ${from} ON ${on}` });
    }
    return this.#joins.get(key)?.target as Source;
  }

  /** `outer` are the embedded values around the fields, and `labels` the relations and aliases that lead to them. */
  #columns(source: Source, fields: Selected[], outer: string[], labels: string[]): string[] {
    return fields.flatMap(field => {
      const path = [...outer, field.name];
      const label = (last: string) => identifier([...labels, last].join('_'));
      if (field.below.length === 0) {
        const column = source.column(path);
        const as = label(field.alias ?? column.name);
        return [`${source.name(column)}${as === identifier(column.name) ? '' : ` AS ${as}`}`];
      }
      const own = field.alias ?? field.name.replace(/[A-Z]/g, letter => `_${letter.toLowerCase()}`);
      if (field.kind === 'value' && !field.list)
        return this.#columns(source, field.below, path, field.alias ? [...labels, own] : labels);
      if (field.kind === 'reference' && !field.list && outer.length === 0)
        return this.#columns(this.#join(source, field.name), field.below, [], [...labels, own]);
      const isCount = field.kind === 'many' && field.below.every(one => one.name === 'totalCount');
      if (!isCount) throw new NoSnippet(`SQL returns flat rows, and ${field.name} is a list inside each record.`);
      const count = countOf(source, field.name, field.args.where);
      // A record that is missing has no count.
      const isJoined = source !== this.source;
      const id = isJoined && source.name(source.column(['id']));
      return [`${id ? `CASE WHEN ${id} IS NOT NULL THEN ${count} END` : count} AS ${label(`${own}_count`)}`];
    });
  }

  #order(keys: SortKey[]): string[] {
    const written = keys.map(key => this.#sortKey(key));
    if (keys.some(key => this.#isUnique(key.path))) return written;
    return [...written, this.#sortKey({ path: ['id'], descending: keys[0]?.descending ?? false, nullsFirst: false })];
  }

  #isUnique(path: string[]): boolean {
    const { collection, scope } = this.source;
    const by = scope.api.schema.getQueryType()?.getFields()[collection.single ?? '']?.args[0];
    const key = by && getNamedType(by.type);
    const isKey = path[0] === 'id' || (isInputObjectType(key) && (path[0] as string) in key.getFields());
    return path.length === 1 && isKey && this.source.find(path)?.nullable === false;
  }

  #sortKey({ path, descending, nullsFirst }: SortKey): string {
    let [source, rest] = [this.source, path];
    const kindOf = () => fieldNamed(source.collection, rest[0] as string)?.kind;
    while (kindOf() === 'reference') [source, rest] = [this.#join(source, rest[0] as string), rest.slice(1)];
    const direction = descending ? ' DESC' : '';
    if (kindOf() === 'many') {
      if (source !== this.source) throw new NoSnippet(`An order by ${path.join('.')} is not translated.`);
      return countOf(source, rest[0] as string) + direction;
    }
    const column = source.column(rest);
    const isNullable = column.nullable || source !== this.source;
    // By default SQL sorts nulls as the greatest value.
    const nulls = isNullable && nullsFirst !== descending ? ` NULLS ${nullsFirst ? 'FIRST' : 'LAST'}` : '';
    if (column.isOrdered || column.type === 'boolean' || kindOf() === 'enum')
      return source.name(column) + direction + nulls;
    if (rest.join() !== 'id') throw new NoSnippet(`An order by ${path.join('.')} is not translated.`);
    this.notes.push(
      'decode(…) sorts by id as GraphQL does, but cannot use an index. Remove it if any order of equal rows will do.',
    );
    return `decode(translate(${source.name(column)}, '-_', '+/') || '=', 'base64')${direction}${nulls}`;
  }
}
