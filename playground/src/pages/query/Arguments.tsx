//! The controls of the query builder that set the arguments of a list: its size, its order and its conditions.

import {
  type GraphQLNamedInputType,
  getNamedType,
  isEnumType,
  isInputObjectType,
  Kind,
  print,
  type ValueNode,
} from 'graphql';
import { useState } from 'preact/hooks';
import { Icon } from '../../ui/Icon';
import type { AnyField, Tree } from './Builder';
import type { Path } from './draft';

export interface List {
  field: AnyField;
  path: Path;
}

interface Props {
  list: List;
  /** The fields from a record of the list down to the value. */
  names: Path;
  tree: Tree;
}

/** The operators that take one value. The first that a type has is chosen to begin with. */
const OPERATORS = {
  contains: 'contains',
  gte: '≥',
  eq: '=',
  has: 'has',
  ne: '≠',
  gt: '>',
  lt: '<',
  lte: '≤',
  startsWith: 'starts with',
  endsWith: 'ends with',
  isNull: 'is null',
};
type Operator = keyof typeof OPERATORS;

const FIRST_VALUES: Record<string, string> = {
  Int: '0',
  Float: '0',
  BigInt: '"0"',
  Decimal: '"0"',
  Boolean: 'true',
  Date: '"2000-01-01"',
  DateTime: '"2000-01-01T00:00:00Z"',
  Duration: '"PT0S"',
};
/** The types whose values are written without quotes. */
const NUMBERS: Record<string, RegExp> = { Int: /^-?(0|[1-9]\d*)$/, Float: /^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?$/ };

const ICONS = {
  sort: 'M7 16V4L3.5 7.5M13 4v12l3.5-3.5',
  ascending: 'M10 16V4M5 9l5-5 5 5',
  descending: 'M10 4v12M5 11l5 5 5-5',
  filter: 'M3 4.5h14l-5 6V16l-4-2v-3.5z',
};

function inputAt({ field }: List, [argument, ...names]: Path): GraphQLNamedInputType | undefined {
  let type = getNamedType(field.args.find(one => one.name === argument)?.type);
  for (const name of names) type = isInputObjectType(type) ? getNamedType(type.getFields()[name]?.type) : undefined;
  return type as GraphQLNamedInputType | undefined;
}

function operatorsAt(list: List, names: Path): Operator[] {
  const filter = inputAt(list, ['where', ...names]);
  if (!isInputObjectType(filter) || filter.name === 'JSONFilter') return [];
  return (Object.keys(OPERATORS) as Operator[]).filter(name => name in filter.getFields());
}

const operandOf = (list: List, names: Path, operator: string) =>
  inputAt(list, ['where', ...names, operator]) as GraphQLNamedInputType;

const firstValueOf = (type: GraphQLNamedInputType): string =>
  isEnumType(type) ? (type.getValues()[0]?.name ?? '') : (FIRST_VALUES[type.name] ?? '""');

export function PageSize({ list, tree }: Omit<Props, 'names'>) {
  if (!tree.draft?.field(list.path) || tree.draft.argument(list.path, ['last'])) return null;
  const set = (text?: string) =>
    tree.change(draft =>
      text ? draft.set(list.path, ['first'], text).wrapped(list.path) : draft.unset(list.path, ['first']),
    );
  return (
    <div class="builder-condition">
      <span class="muted">first</span>
      <Operand
        label={`Number of ${list.field.name}`}
        type={inputAt(list, ['first']) as GraphQLNamedInputType}
        value={tree.draft.argument(list.path, ['first'])}
        placeholder="20"
        onValue={set}
      />
    </div>
  );
}

/** The direction in which the list's first key sorts by this field. */
function directionOf({ list, names, tree }: Props): string | undefined {
  let value = tree.draft?.argument(list.path, ['orderBy']);
  if (value?.kind === Kind.LIST) value = value.values[0];
  for (const name of names)
    value = value?.kind === Kind.OBJECT ? value.fields.find(one => one.name.value === name)?.value : undefined;
  return value?.kind === Kind.ENUM ? value.value : undefined;
}

export function FieldButtons(props: Props) {
  const { list, names, tree } = props;
  if (!tree.draft?.field(list.path)) return null;
  const where = ['where', ...names];
  const [operator] = tree.draft.isEditable(list.path, where) ? operatorsAt(list, names) : [];
  const isFiltered = tree.draft.argument(list.path, where) !== undefined;
  const direction = directionOf(props);
  const isDescending = direction?.startsWith('DESC');
  const filter = (operator: Operator) =>
    tree.change(draft =>
      isFiltered
        ? draft.unset(list.path, where)
        : draft.set(list.path, [...where, operator], firstValueOf(operandOf(list, names, operator))).wrapped(list.path),
    );
  const sort = () => {
    const key = names.reduceRight((text, name) => `{ ${name}: ${text} }`, direction ? 'DESC' : 'ASC');
    tree.change(draft =>
      isDescending ? draft.unset(list.path, ['orderBy']) : draft.set(list.path, ['orderBy'], key).wrapped(list.path),
    );
  };
  return (
    <>
      {isEnumType(inputAt(list, ['orderBy', ...names])) && (
        <button
          type="button"
          class="builder-tool"
          title="Sort"
          aria-label={`Sort by ${names.join('.')}${direction ? `: ${isDescending ? 'descending' : 'ascending'}` : ''}`}
          aria-pressed={direction !== undefined}
          onClick={sort}
        >
          <Icon size={15} path={ICONS[!direction ? 'sort' : isDescending ? 'descending' : 'ascending']} />
        </button>
      )}
      {operator && (
        <button
          type="button"
          class="builder-tool"
          title="Filter"
          aria-label={`Filter by ${names.join('.')}`}
          aria-pressed={isFiltered}
          onClick={() => filter(operator)}
        >
          <Icon size={15} path={ICONS.filter} />
        </button>
      )}
    </>
  );
}

/** A line for each operator that the text has for this field. */
export function Condition({ list, names, tree }: Props) {
  const where = ['where', ...names];
  const filter = tree.draft?.argument(list.path, where);
  if (filter?.kind !== Kind.OBJECT) return null;
  const operators = operatorsAt(list, names);
  const used = filter.fields.map(one => one.name.value);
  return filter.fields.map(({ name, value }, at) => {
    const operator = name.value as Operator;
    if (!operators.includes(operator)) return null;
    const type = operandOf(list, names, operator);
    const choose = (next: string) => {
      const other = operandOf(list, names, next);
      const operand = other === type ? print(value) : firstValueOf(other);
      tree.change(draft => draft.set(list.path, [...where, next], operand).unset(list.path, [...where, operator]));
    };
    return (
      <div key={at} class="builder-condition">
        <select
          aria-label={`Operator for ${names.join('.')}`}
          value={operator}
          onChange={event => choose(event.currentTarget.value)}
        >
          {operators
            .filter(one => one === operator || !used.includes(one))
            .map(one => (
              <option key={one} value={one}>
                {OPERATORS[one]}
              </option>
            ))}
        </select>
        <Operand
          key={type.name}
          label={`Value for ${names.join('.')}`}
          type={type}
          value={value}
          onValue={text => text && tree.change(draft => draft.set(list.path, [...where, operator], text))}
        />
      </div>
    );
  });
}

interface OperandProps {
  label: string;
  type: GraphQLNamedInputType;
  value?: ValueNode;
  /** Shown for no value, which is allowed only with one. */
  placeholder?: string;
  /** Gets a literal of GraphQL. */
  onValue(literal?: string): void;
}

function Operand({ label, type, value, placeholder, onValue }: OperandProps) {
  /** Text that is not a number stays here, and does not reach the operation. */
  const [invalid, setInvalid] = useState<string>();
  // An <input> drops line breaks.
  if (value && (!('value' in value) || /[\r\n]/.test(String(value.value))))
    return <code class="muted ellipsis">{print(value)}</code>;
  const text = String(value?.value ?? '');
  const choices = isEnumType(type)
    ? type.getValues().map(one => one.name)
    : type.name === 'Boolean' && ['true', 'false'];
  if (choices) {
    return (
      <select class="grow" aria-label={label} value={text} onChange={event => onValue(event.currentTarget.value)}>
        {choices.map(one => (
          <option key={one}>{one}</option>
        ))}
      </select>
    );
  }
  const take = (typed: string) => {
    const number = NUMBERS[type.name];
    const isValid = !number || number.test(typed) || (typed === '' && placeholder !== undefined);
    setInvalid(isValid ? undefined : typed);
    if (isValid) onValue(number ? typed : JSON.stringify(typed));
  };
  return (
    <>
      <input
        class="grow mono"
        aria-label={label}
        aria-invalid={invalid !== undefined}
        spellcheck={false}
        placeholder={placeholder}
        value={invalid ?? text}
        onInput={event => take(event.currentTarget.value)}
      />
      {invalid !== undefined && (
        <span class="bad" role="alert">
          {type.name === 'Int' ? 'Write a whole number.' : 'Write a number, as in 1200.5.'}
        </span>
      )}
    </>
  );
}
