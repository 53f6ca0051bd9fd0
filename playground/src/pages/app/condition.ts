//! A `where` as a condition of SQL. Both treat a comparison with null as neither true nor false.

import { fieldNamed } from '../../collection';
import { NoSnippet } from './request';
import { type Source, sqlLiteral } from './tables';
import { isMembers, type Members, type Value } from './value';

const COMPARISONS: Record<string, string> = { eq: '=', ne: '<>', gt: '>', gte: '>=', lt: '<', lte: '<=' };
const ARRAY_OPERATORS: Record<string, string> = { hasAny: '&&', hasAll: '@>', containedIn: '<@' };
/** Whether a text may continue before and after the operand. */
const PATTERNS: Record<string, [boolean, boolean]> = {
  contains: [true, true],
  startsWith: [false, true],
  endsWith: [true, false],
  eq: [false, false],
};

/** The conditions that must all hold. Those that an `@optional` variable leaves empty are ignored, as in a query. */
export function conditionsOf(source: Source, where: Value | undefined, outer: string[] = []): string[] {
  return entriesOf(where).flatMap(([name, filter]): string[] => {
    const each = () => (filter as Value[]).map(one => required(conditionsOf(source, one, outer), name));
    if (name === 'and') return (filter as Value[]).flatMap(one => conditionsOf(source, one, outer));
    if (name === 'or') return [`(${required(each(), name, ' OR ')})`];
    if (name === 'not') return [`NOT (${required(conditionsOf(source, filter, outer), name)})`];
    const path = [...outer, name];
    const field = outer.length === 0 ? fieldNamed(source.collection, name) : undefined;
    if (field?.kind === 'reference') return toOne(source, name, filter as Members);
    if (field?.kind === 'many') return toMany(source, name, filter as Members);
    if (source.find(path)) return comparisons(source, path, filter as Members);
    if (source.below(path).length === 0) throw new NoSnippet(`A filter on ${path.join('.')} is not translated.`);
    return embedded(source, path, filter as Members);
  });
}

const entriesOf = (filter: Value | undefined): [string, Value][] =>
  Object.entries(isMembers(filter) ? filter : {}).filter(([, value]) => value !== null);

function required(conditions: string[], within: string, joint = ' AND '): string {
  if (conditions.length === 0) throw new NoSnippet(`An empty condition in ${within} is not translated.`);
  return conditions.join(joint);
}

/** A condition on an absent value is false, not unknown: that matters below `not`. */
function embedded(source: Source, path: string[], { isNull, ...filter }: Members): string[] {
  const columns = source.below(path);
  const conditions = conditionsOf(source, filter, path);
  if (typeof isNull === 'boolean' || (conditions.length > 0 && columns.every(one => one.nullable))) {
    const present = `num_nonnulls(${columns.map(one => source.name(one)).join(', ')})`;
    return [isNull === true ? `${present} = 0` : `${present} > 0`, ...conditions];
  }
  return conditions;
}

function toOne(source: Source, name: string, { isNull, ...filter }: Members): string[] {
  const exists = (inner: Members) => {
    const { target, from, on } = source.related(name);
    const more = Object.keys(inner).length > 0 ? ` AND ${required(conditionsOf(target, inner), name)}` : '';
    return `EXISTS (SELECT 1 FROM ${from} WHERE ${on}${more})`;
  };
  return [
    ...(typeof isNull === 'boolean' ? [`${isNull ? 'NOT ' : ''}${exists({})}`] : []),
    ...(Object.keys(filter).length > 0 ? [exists(filter)] : []),
  ];
}

function toMany(source: Source, name: string, filter: Members): string[] {
  return entriesOf(filter).flatMap(([operator, operand]) => {
    if (['where', 'having'].includes(operator)) throw new NoSnippet(`The ${operator} of ${name} is not translated.`);
    if (operator === 'count') return counts(countOf(source, name), operand);
    const { target, from, on } = source.related(name);
    const isAny = Object.keys(operand as Members).length === 0 && operator !== 'every';
    const inner = isAny ? '' : required(conditionsOf(target, operand), `${name}.${operator}`);
    const more = isAny ? '' : operator === 'every' ? ` AND (${inner}) IS NOT TRUE` : ` AND ${inner}`;
    return [`${operator === 'some' ? '' : 'NOT '}EXISTS (SELECT 1 FROM ${from} WHERE ${on}${more})`];
  });
}

/** The number of related records, as an expression. */
export function countOf(source: Source, name: string, where?: Value): string {
  const { target, from, on } = source.related(name);
  return `(SELECT count(*) FROM ${from} WHERE ${[on, ...conditionsOf(target, where)].join(' AND ')})`;
}

const counts = (count: string, filter: Value): string[] =>
  entriesOf(filter).map(([operator, operand]) => comparison(count, 'integer', operator, operand));

function comparisons(source: Source, path: string[], { ignoreCase, ...filter }: Members): string[] {
  const column = source.column(path);
  const [name, { type }] = [source.name(column), column];
  const isArray = type.endsWith('[]');
  if (!isArray && !column.isQueryable) throw new NoSnippet(`A filter on ${path.join('.')} is not translated.`);
  return entriesOf(filter).flatMap(([operator, operand]) => {
    if (operator === 'length') return counts(`${isArray ? 'cardinality' : 'length'}(${name})`, operand);
    if (operator === 'matches') return [`${name} @@ ${sqlLiteral(operand, 'text')}`];
    if (operator === 'isEmpty') return [`cardinality(${name}) ${operand ? '=' : '>'} 0`];
    if (operator === 'has') return [`${sqlLiteral(operand, type.slice(0, -2))} = ANY (${name})`];
    if (operator in ARRAY_OPERATORS) return [`${name} ${ARRAY_OPERATORS[operator]} ${sqlLiteral(operand, type)}`];
    if (operator in PATTERNS && (ignoreCase || operator !== 'eq'))
      return [matches(name, operator, String(operand), ignoreCase === true)];
    if (ignoreCase && operator !== 'isNull') throw new NoSnippet(`${operator} with ignoreCase is not translated.`);
    return [comparison(name, type, operator, operand)];
  });
}

function comparison(left: string, type: string, operator: string, operand: Value): string {
  if (operator in COMPARISONS) return `${left} ${COMPARISONS[operator]} ${sqlLiteral(operand, type)}`;
  if (operator === 'isNull') return `${left} IS ${operand ? '' : 'NOT '}NULL`;
  if (!Array.isArray(operand)) throw new NoSnippet(`The operator ${operator} has no exact form in SQL.`);
  if (operand.length === 0) throw new NoSnippet(`SQL has no ${operator} with an empty list.`);
  return `${left} ${operator === 'in' ? 'IN' : 'NOT IN'} (${operand.map(one => sqlLiteral(one, type)).join(', ')})`;
}

function matches(name: string, operator: string, text: string, ignoresCase: boolean): string {
  const [before, after] = PATTERNS[operator] as [boolean, boolean];
  // Beyond ASCII, ILIKE and Unicode case folding differ; a regular expression folds.
  if (ignoresCase && /\P{ASCII}/u.test(text)) {
    const escaped = text.replace(/[\\^$.|?*+()[\]{}]/g, '\\$&');
    return `${name} ~* ${sqlLiteral(`${before ? '' : '^'}${escaped}${after ? '' : '$'}`, 'text')}`;
  }
  const pattern = `${before ? '%' : ''}${text.replace(/[\\%_]/g, '\\$&')}${after ? '%' : ''}`;
  return `${name} ${ignoresCase ? 'ILIKE' : 'LIKE'} ${sqlLiteral(pattern, 'text')}`;
}
