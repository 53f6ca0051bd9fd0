//! Where the fields of collections are in SQL, by the server's own mapping.

import type { SqlColumn, SqlTable } from '../../api/sql';
import { type Collection, fieldNamed } from '../../collection';
import { identifier, sqlText, tableName } from '../sql/names';
import type { Api } from './call';
import { NoSnippet } from './request';
import { Digits, json, type Value } from './value';

export interface SqlApi extends Api {
  tables: readonly SqlTable[];
  /** The other side of each relation, by `Type.field`. */
  inverses: ReadonlyMap<string, string>;
}

const startsWith = (path: readonly string[], start: readonly string[]) => start.every((step, at) => path[at] === step);

/** Stands around a table's alias and its dot, until it is known whether the statement has several tables. */
const MARK = '\0';

/** The tables of one statement. */
export class Scope {
  readonly #aliases = new Set<string>();

  constructor(readonly api: SqlApi) {}

  source(collectionName: string, linkField: string | null = null): Source {
    const collection = this.api.collections.find(one => one.name === collectionName);
    const table = this.api.tables.find(one => one.collection === collectionName && one.linkField === linkField);
    if (!collection || !table) throw new NoSnippet(`${collectionName} has no table in SQL.`);
    const letter = /[a-z]/.exec(table.name)?.[0] ?? 't';
    let alias = letter;
    for (let number = 2; this.#aliases.has(alias); number += 1) alias = `${letter}${number}`;
    this.#aliases.add(alias);
    return new Source(this, collection, table, alias);
  }

  /** A statement on one table needs no aliases. */
  finish(statement: string): string {
    return statement.replace(/\0([^\0]*)\0/g, this.#aliases.size > 1 ? '$1' : '');
  }
}

/** The records that a relation leads to, and the condition that joins them. */
export interface Related {
  target: Source;
  from: string;
  on: string;
}

/** One use of a table. */
export class Source {
  constructor(
    readonly scope: Scope,
    readonly collection: Collection,
    readonly table: SqlTable,
    readonly alias: string,
  ) {}

  get from(): string {
    return `${tableName(this.table)}${MARK} ${this.alias}${MARK}`;
  }

  find(path: readonly string[]): SqlColumn | undefined {
    return this.table.columns.find(one => one.path.length === path.length && startsWith(one.path, path));
  }

  column(path: readonly string[]): SqlColumn {
    const column = this.find(path);
    if (!column) throw new NoSnippet(`${this.collection.name}.${path.join('.')} has no column in SQL.`);
    return column;
  }

  name(column: SqlColumn): string {
    return `${MARK}${this.alias}.${MARK}${identifier(column.name)}`;
  }

  below(path: readonly string[]): SqlColumn[] {
    return this.table.columns.filter(one => startsWith(one.path, path));
  }

  related(fieldName: string): Related {
    const { scope, collection } = this;
    const { type = fieldName, isDerived } = fieldNamed(collection, fieldName) ?? {};
    if (isDerived) throw new NoSnippet(`${collection.name}.${fieldName} is computed, and has no form in SQL.`);
    const target = scope.source(type);
    const inverse = scope.api.inverses.get(`${collection.name}.${fieldName}`);
    const own = this.below([fieldName]);
    if (own.length > 0) return { target, from: target.from, on: this.#refers(own, 1, target) };
    const theirs = inverse ? target.below([inverse]) : [];
    if (theirs.length > 0) return { target, from: target.from, on: target.#refers(theirs, 1, this) };
    const isOwner = scope.api.tables.some(one => one.collection === collection.name && one.linkField === fieldName);
    if (!isOwner && !inverse) throw new NoSnippet(`${collection.name}.${fieldName} has no form in SQL.`);
    const links = isOwner ? scope.source(collection.name, fieldName) : scope.source(type, inverse);
    const [first, second, ...others] = links.table.columns;
    if (!first || !second || others.length > 0) throw new NoSnippet('Links over composite keys are not translated.');
    const [near, far] = isOwner ? [first, second] : [second, first];
    const from = `${links.from} JOIN ${target.from} ON ${links.#refers([far], 0, target)}`;
    return { target, from, on: links.#refers([near], 0, this) };
  }

  /** `steps` of each column's path lead to the target. */
  #refers(columns: SqlColumn[], steps: number, target: Source): string {
    return columns.map(one => `${target.name(target.column(one.path.slice(steps)))} = ${this.name(one)}`).join(' AND ');
  }
}

const JSON_TYPE = /^jsonb?(\[\])?$/;
const NUMERIC = /^(smallint|integer|bigint|numeric|real|double)/;

/** A value of GraphQL as a literal for a column of this type. */
export function sqlLiteral(value: Value, type: string): string {
  if (value === null) return 'NULL';
  const text = JSON_TYPE.test(type) ? json(value) : value instanceof Digits ? value.text : String(value);
  if (text.includes(MARK)) throw new NoSnippet('A text in SQL cannot hold the character NUL.');
  if (value === '$user.id') throw new NoSnippet('SQL has no signed-in user for $user.id.');
  if (JSON_TYPE.test(type)) return sqlText(text);
  if (Array.isArray(value)) return `ARRAY[${value.map(one => sqlLiteral(one, type.slice(0, -2))).join(', ')}]::${type}`;
  if (typeof value === 'boolean') return text.toUpperCase();
  if (type === 'bytea') return `decode(${sqlText(text)}, 'base64')`;
  if (type === 'interval' && text.startsWith('-')) return `-interval ${sqlText(text.slice(1))}`;
  return NUMERIC.test(type) && /^-?\d+(\.\d+)?(e[+-]?\d+)?$/i.test(text) ? text : sqlText(text);
}
