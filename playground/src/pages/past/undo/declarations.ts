//! What an undo needs to know of the declared schema.

import { Kind, type ObjectTypeDefinitionNode, type ObjectTypeExtensionNode, parse, print } from 'graphql';
import { type Collection, type Field, fieldNamed } from '../../../collection';
import { fieldsToFill, hasUnseen, inversesOf, type Referrer, referrersOf, restoreRulesOf } from '../../data/rules';

/** A many-to-many relation, by one of its fields. */
export interface Relation {
  owner: Collection;
  field: Field;
  /** Whether the target has a field for it too. */
  hasInverse: boolean;
}

export interface Declarations {
  collections: readonly Collection[];
  relations: readonly Relation[];
  /** The collection of users. */
  account?: string;
  /** The collections whose deletion deletes or changes records through references in embedded values. */
  embeddedTargets: ReadonlySet<string>;
  referrers(target: string): Referrer[];
  /** The fields that a restore copies from the old version, as far as the API shows them. */
  restoredFields(collection: Collection): Field[];
  hasHiddenValues(collection: Collection): boolean;
  isOneToOne(collection: Collection, field: string): boolean;
}

type Type = ObjectTypeDefinitionNode | ObjectTypeExtensionNode;

/** Each call of the functions of `rules` parses the schema. */
function cached<T>(compute: (collection: Collection) => T): (collection: Collection) => T {
  const known = new Map<string, T>();
  return collection => {
    if (!known.has(collection.name)) known.set(collection.name, compute(collection));
    return known.get(collection.name) as T;
  };
}

export function declarationsOf(sdl: string, collections: readonly Collection[]): Declarations {
  const named = new Map(collections.map(one => [one.name, one]));
  const types = parse(sdl, { noLocation: true }).definitions.filter(
    (one): one is Type => one.kind === Kind.OBJECT_TYPE_DEFINITION || one.kind === Kind.OBJECT_TYPE_EXTENSION,
  );
  const [inverses, referrers] = [inversesOf(sdl), referrersOf(sdl)];
  const relations = collections.flatMap(owner =>
    owner.fields.flatMap(field => {
      if (field.kind !== 'many') return [];
      const inverse = inverses.get(`${owner.name}.${field.name}`);
      const other = named.get(field.type)?.fields.find(one => one.name === inverse);
      return !inverse || other?.kind === 'many' ? [{ owner, field, hasInverse: inverse !== undefined }] : [];
    }),
  );
  const embeddedTargets = types
    .flatMap(type => (named.has(type.name.value) ? [] : (type.fields ?? [])))
    .filter(field => field.directives?.some(one => /onDelete: (CASCADE|SET_NULL)/.test(print(one))))
    .map(field => print(field.type).replace(/\W/g, ''));
  return {
    collections,
    relations,
    referrers,
    account: types.find(type => type.directives?.some(one => one.name.value === 'account'))?.name.value,
    embeddedTargets: new Set(embeddedTargets),
    isOneToOne(collection, name) {
      const field = fieldNamed(collection, name);
      const target = field?.kind === 'reference' ? named.get(field.type) : undefined;
      const inverse = inverses.get(`${collection.name}.${name}`);
      return target !== undefined && inverse !== undefined && fieldNamed(target, inverse)?.kind === 'reference';
    },
    restoredFields: cached(({ name, fields }) => {
      const rules = restoreRulesOf(sdl, name);
      const isStored = (field: Field) =>
        field.kind === 'reference'
          ? referrers(field.type).some(one => one.type === name && one.field === field.name)
          : field.kind !== 'many' && field.name !== 'id';
      return fields.filter(
        one => isStored(one) && !rules?.updatedAt.includes(one.name) && !rules?.computed.has(one.name),
      );
    }),
    hasHiddenValues: cached(
      ({ name, fields }) =>
        fieldsToFill(sdl, name).some(
          declared => !declared.includes('.') && !fields.some(one => one.name === declared),
        ) || fields.some(field => field.kind === 'value' && hasUnseen(sdl, field.type)),
    ),
  };
}
