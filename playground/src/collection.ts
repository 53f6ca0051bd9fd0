//! A collection as pages see it: its fields, and the root fields that read and write it.

/** What a field holds. */
export type FieldKind = 'scalar' | 'enum' | 'value' | 'reference' | 'many';

export interface Field {
  name: string;
  kind: FieldKind;
  /** The named type, without list and non-null. */
  type: string;
  list: boolean;
  required: boolean;
  description?: string;
  isDerived?: boolean;
  /** A value of the type `File`, and not of a declared type with that name. */
  isFile?: true;
}

export interface Collection {
  /** The type's name. */
  name: string;
  /** The root field that lists it. */
  plural: string;
  /** The root field that gets one. */
  single?: string;
  /** Its change stream and its list of versions, as far as the API has them. */
  changes?: ChangeList;
  history?: ChangeList;
  description?: string;
  /** What its records have by themselves: their versions hold these, and nothing else is written or restored. */
  fields: Field[];
  /** The fields that are computed from other records whenever they are read. */
  derived: Field[];
  /** What a new record is given, and what an existing one can be changed in. Empty where the API does not allow it. */
  create: Input[];
  update: Input[];
  /** The mutations that write it, as far as the API has them. */
  writes: { create?: string; createMany?: string; update?: string; delete?: string; restore?: string; erase?: string };
  /** The field of a mutation's payload that holds the record. */
  payload: string;
  /** The fields that one of its orders can begin with. */
  orders: string[];
  /** Its list takes `search`: it has a field with `@search` that the caller may read. */
  isSearchable: boolean;
}

/** A root field that returns changes. */
export interface ChangeList {
  field: string;
  /** The field of a change that holds the record. */
  record: string;
}

/** A field of an input. */
export interface Input {
  name: string;
  kind: 'scalar' | 'enum' | 'value' | 'relation';
  type: string;
  list: boolean;
  required: boolean;
  /** The values of an enum. */
  values: string[];
  /** What a related record can be named by: the keys of its collection. */
  keys: Input[];
  /** Whether it relates to many. */
  many: boolean;
  /** Whether a related record can be created with it. */
  creates: boolean;
}

export const allFieldsOf = ({ fields, derived }: Collection): Field[] => [...fields, ...derived];

export const fieldNamed = ({ fields, derived }: Collection, name: string): Field | undefined =>
  fields.find(one => one.name === name) ?? derived.find(one => one.name === name);

/** Whether its value can change without a write to its record. */
export const dependsOnOthers = (field: Field | undefined): boolean => field?.kind === 'many' || !!field?.isDerived;

/** A schema declares no scalars, so the name is never the user's. */
export const isUpload = ({ kind, type }: Input): boolean => kind === 'scalar' && /^Upload_*$/.test(type);

export const isNumeric = ({ type, list }: Pick<Field, 'type' | 'list'>): boolean =>
  !list && ['Int', 'Float', 'BigInt', 'Decimal'].includes(type);

/** Its scalar and enum fields, as a selection that is never empty. */
export function plainFieldsOf(collection: Collection): string[] {
  const plain = collection.fields.filter(field => field.kind === 'scalar' || field.kind === 'enum');
  return plain.length > 0 ? plain.map(field => field.name) : ['__typename'];
}

/** A query that a collection can answer: its first page, its plain fields. */
export function sampleOf(collection: Collection): string {
  const names = plainFieldsOf(collection).slice(0, 8);
  const name = collection.plural.replace(/^./, char => char.toUpperCase());
  return `query ${name} {\n  ${collection.plural}(first: 20) {\n    nodes {\n${names
    .map(one => `      ${one}\n`)
    .join('')}    }\n    pageInfo {\n      hasNextPage\n      endCursor\n    }\n  }\n}\n`;
}
