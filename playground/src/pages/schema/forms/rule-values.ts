//! An access rule as the values of its form, and those values as changes to the text.

import type { ConstDirectiveNode } from 'graphql';
import {
  argumentOf,
  collectionsIn,
  type DeclaredField,
  type DeclaredType,
  directiveOf,
  inverseOf,
  type Outline,
  wordsOf,
} from '../outline';
import { valueProblem } from './field-values';
import type { Problems } from './names';
import { type Arguments, appendDirective, directiveText, quoted, type Splice, setArguments, sourceOf } from './splice';

export interface RuleValues {
  operations: string[];
  /** Separated by commas. */
  roles: string;
  where: string;
  check: string;
}

export const TYPE_OPERATIONS = ['READ', 'CREATE', 'UPDATE', 'DELETE', 'LINK', 'SUBSCRIBE', 'HISTORY'];
const FIELD_OPERATIONS = ['READ', 'CREATE', 'UPDATE'];

/** A list of records whose relation has another side can let that side change it. */
export function fieldOperations(outline: Outline, type: DeclaredType, field: DeclaredField): string[] {
  return field.list && inverseOf(outline, type.name, field) ? [...FIELD_OPERATIONS, 'LINK'] : FIELD_OPERATIONS;
}

export function ruleValues(rule?: ConstDirectiveNode): RuleValues {
  if (!rule) return { operations: ['READ'], roles: 'user', where: '', check: '' };
  const written = (name: string) => {
    const value = argumentOf(rule, name);
    return value ? sourceOf(value) : '';
  };
  return {
    operations: wordsOf(rule, 'to'),
    roles: wordsOf(rule, 'role').join(', '),
    where: written('where'),
    check: written('check'),
  };
}

export function ruleProblems({ operations, where, check }: RuleValues): Problems {
  return {
    operations: operations.length === 0 ? 'Choose at least one operation.' : undefined,
    where: where.trim() ? valueProblem(where) : undefined,
    check: check.trim() ? valueProblem(check) : undefined,
  };
}

function argumentsOf({ operations, roles, where, check }: RuleValues): Arguments {
  const names = roles.split(',').flatMap(one => (one.trim() ? [quoted(one.trim())] : []));
  return {
    to: `[${operations.join(', ')}]`,
    role: names.length > 1 ? `[${names.join(', ')}]` : names[0],
    where: where.trim() || undefined,
    check: check.trim() || undefined,
  };
}

export const addRule = (owner: DeclaredType | DeclaredField, values: RuleValues): Splice[] =>
  appendDirective(owner, directiveText('access', argumentsOf(values)), { ownLine: true });

/** Only what differs from the rule's own values is written. */
export function changeRule(rule: ConstDirectiveNode, values: RuleValues): Splice[] {
  const before = argumentsOf(ruleValues(rule));
  const changed = Object.entries(argumentsOf(values)).filter(([name, value]) => value !== before[name]);
  return changed.length > 0 ? setArguments(rule, Object.fromEntries(changed)) : [];
}

export interface Suggestion {
  name: string;
  where: string;
}

/** Filters that rules of this collection often have: the caller's own records, and those with a flag. */
export function suggestedFilters(outline: Outline, type: DeclaredType): Suggestion[] {
  const account = collectionsIn(outline).find(one => directiveOf(one, 'account'));
  const caller = '{ id: { eq: "$user.id" } }';
  const own = type === account ? [{ name: "The caller's own record", where: caller }] : [];
  return own.concat(
    type.fields.flatMap(({ name, type: of, list }) => {
      if (of === account?.name && list)
        return [{ name: `The caller is among ${name}`, where: `{ ${name}: { some: ${caller} } }` }];
      if (of === account?.name) return [{ name: `The caller is the ${name}`, where: `{ ${name}: ${caller} }` }];
      return of === 'Boolean' && !list ? [{ name: `${name} is true`, where: `{ ${name}: { eq: true } }` }] : [];
    }),
  );
}

/** The roles that a rule can name: the built-in ones, those of accounts, and those that other rules name. */
export function knownRoles(outline: Outline): string[] {
  const roles = collectionsIn(outline).flatMap(type => {
    const field = wordsOf(directiveOf(type, 'account'), 'role')[0];
    const held = outline.enums.get(type.fields.find(one => one.name === field)?.type ?? '') ?? [];
    return [
      ...held,
      ...(type.directives ?? []).flatMap(one => (one.name.value === 'access' ? wordsOf(one, 'role') : [])),
    ];
  });
  return [...new Set(['public', 'user', ...roles])];
}
