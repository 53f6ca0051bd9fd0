//! The conditions that can be chosen without syntax: a field, an operator and a value. The schema says which there are.

import { type GraphQLInputFieldMap, getNamedType, isInputObjectType, Kind, print, type ValueNode } from 'graphql';
import { inputOf } from '../../catalog';
import { allFieldsOf, type Collection, type Field, type Input } from '../../collection';
import { collections, schema } from '../../state/server';
import type { Clause } from './clauses';
import { names } from './linking';
import { nameFieldOf } from './read';
import { read } from './values';

export interface Operator {
  /** As it is read: "is at least". */
  label: string;
  name: string;
  /** Of those that take no value. */
  flag?: boolean;
}

const OPERATORS: Operator[] = [
  { label: 'contains', name: 'contains' },
  { label: 'has', name: 'has' },
  { label: 'is', name: 'eq' },
  { label: 'is not', name: 'ne' },
  { label: 'starts with', name: 'startsWith' },
  { label: 'ends with', name: 'endsWith' },
  { label: '>', name: 'gt' },
  { label: '≥', name: 'gte' },
  { label: '<', name: 'lt' },
  { label: '≤', name: 'lte' },
  { label: 'has key', name: 'hasKey' },
  { label: 'is empty', name: 'isEmpty', flag: true },
  { label: 'is not empty', name: 'isEmpty', flag: false },
  { label: 'is null', name: 'isNull', flag: true },
  { label: 'is not null', name: 'isNull', flag: false },
];

/** What a condition can be about: a field, a member of one, or the name or count of related records. */
export interface Subject {
  /** With dots: `address.city`. */
  path: string;
  operators: Operator[];
  takes: GraphQLInputFieldMap;
}

export interface Condition {
  subject: Subject;
  operator: Operator;
  text: string;
  /** Of a condition that is being changed. It holds for as long as the operator stays. */
  written?: { operator: Operator; ignoresCase: boolean };
}

const fieldsOf = (type: Parameters<typeof getNamedType>[0]): GraphQLInputFieldMap => {
  const named = getNamedType(type);
  return isInputObjectType(named) ? named.getFields() : {};
};

export function subjectsOf(collection: Collection): Subject[] {
  const where = fieldsOf(schema.value?.getType(`${collection.name}Where`));
  const subject = (path: string, takes: GraphQLInputFieldMap, allows = (_: Operator) => true): Subject => ({
    path,
    takes,
    operators: OPERATORS.filter(one => one.name in takes && allows(one)),
  });
  const of = ({ name, kind, type, list, required }: Field): Subject[] => {
    const takes = fieldsOf(where[name]?.type);
    if (kind === 'scalar' || kind === 'enum') return [subject(name, takes, one => !required || one.name !== 'isNull')];
    const target = collections.value.find(one => one.name === type);
    const inner =
      kind === 'many' || list ? ['count'] : kind === 'value' ? Object.keys(takes) : [nameFieldOf(target), 'id'];
    return [
      ...inner.flatMap(member =>
        member && !['and', 'or', 'not'].includes(member)
          ? subject(`${name}.${member}`, fieldsOf(takes[member]?.type))
          : [],
      ),
      subject(name, takes, one => !required && one.name === 'isNull'),
    ];
  };
  return allFieldsOf(collection)
    .flatMap(of)
    .filter(one => one.operators.length > 0);
}

/** The type of the value that a condition takes. */
export function operandOf({ subject, operator }: Pick<Condition, 'subject' | 'operator'>): Input {
  return { ...inputOf(subject.takes[operator.name] as GraphQLInputFieldMap[string]), name: subject.path };
}

function literalOf(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(literalOf).join(', ')}]`;
  if (typeof value !== 'object' || value === null || 'rawJSON' in value) return JSON.stringify(value);
  const members = Object.entries(value).map(([name, one]) => {
    if (!/^[A-Za-z_]\w*$/.test(name)) throw new Error(`A filter cannot name the key ${JSON.stringify(name)}.`);
    return `${name}: ${literalOf(one)}`;
  });
  return `{ ${members.join(', ')} }`;
}

/** The filter for a condition. Fails with a sentence. */
export function filterOf(condition: Condition): string {
  const { subject, operator, text, written } = condition;
  const operand = operandOf(condition);
  const value = operator.flag ?? read(operand, text);
  const literal = operator.flag === undefined && operand.kind === 'enum' ? value : literalOf(value);
  // The others can use an index, which `ignoreCase` would prevent.
  const byDefault = ['contains', 'endsWith'].includes(operator.name);
  const ignoresCase = written?.operator === operator ? written.ignoresCase : byDefault;
  const anyCase = ignoresCase && subject.takes.ignoreCase ? ', ignoreCase: true' : '';
  return subject.path
    .split('.')
    .reduceRight((inner, name) => `{ ${name}: ${inner} }`, `{ ${operator.name}: ${literal}${anyCase} }`);
}

/** A clause that is one operator on one path. */
interface Leaf {
  path: string;
  operator: Operator;
  operand: ValueNode;
  ignoresCase: boolean;
}

function leafOf({ name, value }: Clause): Leaf | undefined {
  const path = [name];
  for (let node = value; node.kind === Kind.OBJECT;) {
    const [field, ...others] = node.fields.filter(one => one.name.value !== 'ignoreCase');
    if (!field || others.length > 0) return undefined;
    const ignoresCase = node.fields.some(one => one !== field && print(one.value) === 'true');
    node = field.value;
    const flag = node.kind === Kind.BOOLEAN ? node.value : undefined;
    const operator = OPERATORS.find(
      one => one.name === field.name.value && (one.flag === undefined || one.flag === flag),
    );
    if (operator && node.kind !== Kind.OBJECT) return { path: path.join('.'), operator, operand: node, ignoresCase };
    path.push(field.name.value);
  }
  return undefined;
}

/** The condition that a clause stands for, if the form can change it. */
export function conditionOf(clause: Clause, subjects: readonly Subject[]): Condition | undefined {
  const leaf = leafOf(clause);
  const subject = subjects.find(one => one.path === leaf?.path);
  if (!leaf || !subject?.operators.includes(leaf.operator) || !('value' in leaf.operand)) return undefined;
  const { operator, operand, ignoresCase } = leaf;
  const isQuoted = operandOf({ subject, operator }).type === 'JSON';
  return {
    subject,
    operator,
    text: operator.flag !== undefined ? '' : isQuoted ? print(operand) : String(operand.value),
    written: { operator, ignoresCase },
  };
}

/** A clause in words. A related record is called by its name, where that is known. */
export function wordsOf(clause: Clause): { path: string; operator: string; value: string } {
  const leaf = leafOf(clause);
  if (!leaf) return { path: clause.name, operator: '', value: clause.text.replace(/^\w+\s*:\s*/, '') };
  const { path, operator, operand } = leaf;
  const name = operand.kind === Kind.STRING && /(^|\.)id$/.test(path) ? names.get(operand.value) : undefined;
  if (name)
    return {
      path: path.replace(/(\.some)?\.id$/, '').replace(/^id$/, 'record'),
      operator: operator.label,
      value: name,
    };
  return { path, operator: operator.label, value: operator.flag === undefined ? print(operand) : '' };
}

/** A filter for the collection, to show how one is written. */
export function exampleOf(subjects: readonly Subject[]): string {
  const text = subjects.find(one => one.takes.startsWith && !one.path.includes('.'));
  const number = subjects.find(
    one =>
      ['Int', 'Float', 'Decimal', 'BigInt'].includes(getNamedType(one.takes.gt?.type)?.name ?? '') &&
      !one.path.includes('.'),
  );
  if (text) return `{ ${text.path}: { startsWith: "A" } }`;
  return number ? `{ ${number.path}: { gt: 10 } }` : '{ id: { eq: "…" } }';
}
