//! Changes to the text of an operation, for building it by clicks. Each one edits only its own place, so comments and
//! layout stay. A path is a list of field names from the root; aliased fields and fragments are left alone.

import {
  type ArgumentNode,
  type ASTNode,
  type FieldNode,
  Kind,
  type Location,
  type ObjectFieldNode,
  type OperationDefinitionNode,
  parse,
  type SelectionSetNode,
  type ValueNode,
  visit,
} from 'graphql';

export type Path = readonly string[];

/** What a path leads through. */
type Parent = OperationDefinitionNode | FieldNode;
type Member = ArgumentNode | ObjectFieldNode;

/** With a field's name, about what the editor shows beside a result. */
const ARGUMENTS_CHARS_MAX = 40;

const placeOf = (node: ASTNode) => node.loc as Location;
const spliced = (text: string, from: number, to: number, insert = '') => text.slice(0, from) + insert + text.slice(to);
const indentAt = (text: string, at: number) =>
  /^[ \t]*/.exec(text.slice(text.lastIndexOf('\n', at - 1) + 1))?.[0] ?? '';

export class Draft {
  private constructor(
    readonly text: string,
    /** Absent while the text has only blanks and comments. */
    readonly operation?: OperationDefinitionNode,
  ) {}

  /** The operation at the cursor. Undefined if the text does not parse. */
  static at(text: string, cursor: number): Draft | undefined {
    if (text.replace(/#.*/g, '').trim() === '') return new Draft(text);
    try {
      const operations = parse(text).definitions.filter(one => one.kind === Kind.OPERATION_DEFINITION);
      return new Draft(text, operations.find(one => cursor <= placeOf(one).end) ?? operations.at(-1));
    } catch {
      return undefined;
    }
  }

  field(path: Path): FieldNode | undefined {
    const chain = this.#chain(path);
    return chain.length === path.length + 1 ? (chain.at(-1) as FieldNode) : undefined;
  }

  /** Selects the last field of the path, with all that lead to it. `below` are the lines inside its braces. */
  select(path: Path, below: readonly string[] = []): Draft {
    const chain = this.#chain(path);
    if (chain.length > path.length) return this;
    const braces = (head: string, lines: readonly string[]) =>
      lines.length > 0 ? [`${head} {`, ...lines.map(line => `  ${line}`), '}'] : [head];
    const missing = path.slice(Math.max(0, chain.length - 1));
    const lines = missing.reduceRight<readonly string[]>((inner, name) => braces(name, inner), below);
    const parent = chain.at(-1);
    if (!parent) {
      const name = (path[0] as string).replace(/^./, char => char.toUpperCase());
      const start = this.text.trim() === '' ? '' : `${this.text.trimEnd()}\n`;
      return Draft.at(`${start}${braces(`query ${name}`, lines).join('\n')}\n`, Number.POSITIVE_INFINITY) as Draft;
    }
    if (parent.selectionSet) return this.#next(appended(this.text, parent.selectionSet, lines));
    const { end } = placeOf(parent);
    return this.#next(spliced(this.text, end, end, braces('', lines).join(`\n${indentAt(this.text, end)}`)));
  }

  /** Removes a field, and those around it that it leaves empty. */
  unselect(path: Path): Draft {
    const chain = this.#chain(path);
    if (chain.length <= path.length) return this;
    let gone = chain.pop() as Parent;
    while (chain.at(-1)?.selectionSet?.selections.length === 1) gone = chain.pop() as Parent;
    const text = without(this.text, gone);
    return chain.length > 0 ? this.#next(text).#withoutUnusedVariables(this) : (Draft.at(text, 0) as Draft);
  }

  /** The value inside the arguments of a field: `['where', 'price', 'gte']`. */
  argument(path: Path, names: Path): ValueNode | undefined {
    const members = this.#members(path, names);
    return members.length === names.length ? members.at(-1)?.value : undefined;
  }

  /** Whether only literal objects are on the way to a value, so that it can be set. */
  isEditable(path: Path, names: Path): boolean {
    const members = this.#members(path, names).slice(0, names.length - 1);
    return this.field(path) !== undefined && members.every(one => one.value.kind === Kind.OBJECT);
  }

  /** Sets a value inside the arguments of a field. It must be editable. */
  set(path: Path, names: Path, value: string): Draft {
    const field = this.field(path) as FieldNode;
    const members = this.#members(path, names);
    const last = members.at(-1);
    const replaced = (node: ASTNode, text: string) =>
      this.#next(spliced(this.text, placeOf(node).start, placeOf(node).end, text)).#withoutUnusedVariables(this);
    if (last && members.length === names.length) return replaced(last.value, value);
    const [name, ...inner] = names.slice(members.length);
    const member = `${name}: ${inner.reduceRight((text, key) => `{ ${key}: ${text} }`, value)}`;
    const siblings = last ? (last.value.kind === Kind.OBJECT ? last.value.fields : []) : (field.arguments ?? []);
    const before = siblings.at(-1);
    if (!before)
      return last ? replaced(last.value, `{ ${member} }`) : replaced(field.name, `${field.name.value}(${member})`);
    const { start, end } = placeOf(before);
    const hasOwnLine = /\n[ \t]*$/.test(this.text.slice(0, start));
    return this.#next(
      spliced(this.text, end, end, `${hasOwnLine ? `\n${indentAt(this.text, start)}` : ', '}${member}`),
    );
  }

  /** Gives each argument of a field its own line, if they are on one that has become too long. */
  wrapped(path: Path): Draft {
    const args = this.field(path)?.arguments ?? [];
    const [first, last] = [args[0], args.at(-1)];
    if (!first || !last || first === last) return this;
    const [{ start }, { end }] = [placeOf(first), placeOf(last)];
    const isInline = this.text[start - 1] === '(' && this.text[end] === ')';
    if (!isInline || end - start <= ARGUMENTS_CHARS_MAX || this.text.slice(start, end).includes('\n')) return this;
    const indent = indentAt(this.text, start);
    const lines = args.map(one => `\n${indent}  ${this.text.slice(placeOf(one).start, placeOf(one).end)}`);
    return this.#next(spliced(this.text, start, end, `${lines.join('')}\n${indent}`));
  }

  /** Removes a value from the arguments of a field, and the objects that it leaves empty. */
  unset(path: Path, names: Path): Draft {
    const field = this.field(path);
    const members = this.#members(path, names);
    if (!field || members.length < names.length) return this;
    const isAlone = (parent?: Member) => parent?.value.kind === Kind.OBJECT && parent.value.fields.length === 1;
    let gone = members.pop() as Member;
    while (isAlone(members.at(-1))) gone = members.pop() as Member;
    const isLast = members.length === 0 && field.arguments?.length === 1;
    return this.#next(isLast ? withoutParentheses(this.text, gone) : without(this.text, gone)).#withoutUnusedVariables(
      this,
    );
  }

  /** The operation, and the fields of the path as far as they are selected. */
  #chain(path: Path): Parent[] {
    const chain: Parent[] = this.operation ? [this.operation] : [];
    for (const name of path) {
      const fields = chain.at(-1)?.selectionSet?.selections.filter(one => one.kind === Kind.FIELD);
      const field = fields?.find(one => one.name.value === name && !one.alias);
      if (!field) break;
      chain.push(field);
    }
    return chain;
  }

  #members(path: Path, names: Path): Member[] {
    const members: Member[] = [];
    let siblings: readonly Member[] = this.field(path)?.arguments ?? [];
    for (const name of names) {
      const member = siblings.find(one => one.name.value === name);
      if (!member) break;
      members.push(member);
      siblings = member.value.kind === Kind.OBJECT ? member.value.fields : [];
    }
    return members;
  }

  #next(text: string): Draft {
    return Draft.at(text, placeOf(this.operation as Parent).start + 1) as Draft;
  }

  /** A variable that is declared and not used makes an operation invalid. */
  #withoutUnusedVariables(before: Draft): Draft {
    const declared = this.operation?.variableDefinitions ?? [];
    if (declared.length === 0) return this;
    const [was, is] = [before.#usedVariables(), this.#usedVariables()];
    const unused = declared.find(({ variable }) => was.has(variable.name.value) && !is.has(variable.name.value));
    if (!unused) return this;
    const text = declared.length === 1 ? withoutParentheses(this.text, unused) : without(this.text, unused);
    return this.#next(text).#withoutUnusedVariables(before);
  }

  #usedVariables(): Set<string> {
    const names = new Set<string>();
    const fragments = parse(this.text).definitions.filter(one => one.kind === Kind.FRAGMENT_DEFINITION);
    for (const node of [this.operation as Parent, ...fragments])
      visit(node, { VariableDefinition: () => false, Variable: ({ name }) => void names.add(name.value) });
    return names;
  }
}

function appended(text: string, set: SelectionSetNode, lines: readonly string[]): string {
  const close = placeOf(set).end - 1;
  const end = text.slice(0, close).trimEnd().length;
  if (!text.slice(end, close).includes('\n'))
    return spliced(text, end, close, ` ${lines.map(line => line.trim()).join(' ')} `);
  const indent = `${indentAt(text, close)}  `;
  return spliced(text, end, end, lines.map(line => `\n${indent}${line}`).join(''));
}

/** Removes a node with its line if it has its own, otherwise with what separates it from a neighbour. */
function without(text: string, node: ASTNode): string {
  const { start, end } = placeOf(node);
  const [before, after] = [text.slice(0, start), text.slice(end)];
  const rest = after.replace(/^[ \t,]*/, '');
  const kept = before.replace(/[ \t]*$/, '');
  if (/(^|\n)$/.test(kept) && /^(\n|$)/.test(rest)) return kept + rest.slice(1);
  return /^[)}\n]/.test(rest) ? before.replace(/[ \t,]*$/, '') + after : before + rest;
}

/** Removes the only argument or variable, and the parentheses around it. */
function withoutParentheses(text: string, node: ASTNode): string {
  let { startToken: open, endToken: close } = placeOf(node);
  do open = open.prev ?? open;
  while (open.kind !== '(');
  do close = close.next ?? close;
  while (close.kind !== ')');
  return spliced(text, open.start, close.end);
}
