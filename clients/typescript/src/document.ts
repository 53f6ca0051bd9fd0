// Typed documents from code generators and `gql` tags, and their conversion to text.

/**
 * A string, or a document of graphql-js, graphql-tag, gql.tada or graphql-codegen. The last two carry the types of the
 * result and of the variables.
 */
export type Document<Data = unknown, Variables = Record<string, unknown>> =
  | string
  | (({ readonly kind: string; readonly definitions: readonly unknown[] } | { charAt(index: number): string }) & {
      __apiType?: ((variables: Variables) => Data) | undefined;
    });

export type ResultOf<D> = D extends Document<infer Data, infer _> ? Data : never;
export type VariablesOf<D> = D extends Document<infer _, infer Variables> ? Variables : never;

/** The members that the nodes of an executable document have. */
interface Node {
  kind: string;
  operation?: string;
  name?: { value: string };
  alias?: { value: string };
  value?: Node | string | boolean;
  variable?: Node;
  type?: Node;
  typeCondition?: Node;
  defaultValue?: Node;
  selectionSet?: Node;
  definitions?: Node[];
  variableDefinitions?: Node[];
  selections?: Node[];
  arguments?: Node[];
  directives?: Node[];
  values?: Node[];
  fields?: Node[];
}

export function textOf(document: Document<unknown, never>): string {
  return typeof document === 'object' && 'kind' in document ? print(document as Node) : String(document);
}

function print(node: Node | undefined): string {
  if (!node) return '';
  const name = node.name?.value ?? '';
  const condition = node.typeCondition ? ` on ${print(node.typeCondition)}` : '';
  const rest = () => list(' ', node.directives, '') + print(node.selectionSet);
  switch (node.kind) {
    case 'Document':
      // Documents that are composed of others often contain a fragment twice, which is invalid.
      return [...new Set(node.definitions?.map(print))].join('\n');
    case 'OperationDefinition':
      return `${node.operation} ${name}${list('(', node.variableDefinitions, ')')}${rest()}`;
    case 'VariableDefinition':
      return `${print(node.variable)}: ${print(node.type)}${list(' = ', node.defaultValue && [node.defaultValue], '')}${rest()}`;
    case 'FragmentDefinition':
      return `fragment ${name}${condition}${rest()}`;
    case 'SelectionSet':
      return list(' { ', node.selections, ' }');
    case 'Field':
      return `${node.alias ? `${node.alias.value}: ` : ''}${name}${list('(', node.arguments, ')')}${rest()}`;
    case 'FragmentSpread':
    case 'InlineFragment':
      return `...${name}${condition}${rest()}`;
    case 'Directive':
      return `@${name}${list('(', node.arguments, ')')}`;
    case 'Argument':
    case 'ObjectField':
      return `${name}: ${print(node.value as Node)}`;
    case 'Variable':
      return `$${name}`;
    case 'NamedType':
      return name;
    case 'ListType':
      return `[${print(node.type)}]`;
    case 'NonNullType':
      return `${print(node.type)}!`;
    case 'ListValue':
      return `[${list('', node.values, '')}]`;
    case 'ObjectValue':
      return `{${list('', node.fields, '')}}`;
    case 'StringValue':
      return JSON.stringify(node.value);
    default:
      // A number, a boolean, an enum, or null.
      if (node.kind.endsWith('Value')) return String(node.value ?? null);
      throw new TypeError(`${node.kind} is not an operation.`);
  }
}

function list(open: string, nodes: Node[] | undefined, close: string): string {
  return nodes?.length ? open + nodes.map(print).join(' ') + close : '';
}
