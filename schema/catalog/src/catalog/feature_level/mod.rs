//! The feature level that every member must run before a catalog is stored.
//!
//! Invariant: a release of that level decodes the catalog, and stores nothing that violates it.

#[cfg(test)]
mod members;
#[cfg(test)]
mod tests;

use super::{
    AccessOperation, Catalog, Check, Collection, ColumnType, Default, Expression, Field, FieldKind, Function,
    IndexMapping, ReferentialAction, Rule, Scalar, Times,
};
use crate::sdl::annotation::has_annotation;
use crate::sdl::{document, extension};
use crate::{Input, scalar};
use vivarium_storage::engine::FeatureLevel;

/// A level that a catalog needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RequiredLevel {
    /// The first level that has the feature.
    pub level: FeatureLevel,
    /// A sentence on what older releases would do with it.
    pub reason: &'static str,
}

/// Something that a catalog may use, and that older releases lack.
struct Feature {
    is_used: fn(&Catalog) -> bool,
    level: FeatureLevel,
    reason: &'static str,
}

/// In the order in which refusals name them.
const FEATURES: &[Feature] = &[
    Feature {
        is_used: |catalog| catalog.has_rules() || catalog.account.is_some(),
        level: FeatureLevel::ACCESS_CONTROL,
        reason: "Older releases ignore keys, accounts, access rules and further databases.",
    },
    Feature {
        is_used: |catalog| catalog.account.is_some_and(|account| !account.methods.is_default()),
        level: FeatureLevel::EXACT_RESULTS,
        reason: "Older releases ignore the methods of @account, and would drop identities and passkeys.",
    },
    Feature {
        is_used: |catalog| catalog.account.is_some_and(|account| account.pending_sign_ups),
        level: FeatureLevel::PENDING_SIGN_UPS,
        reason: "Older releases ignore pendingSignUps, and would create a user before the address is proved.",
    },
    Feature {
        is_used: |catalog| catalog.collections.iter().any(|each| each.has_large_cascade),
        level: FeatureLevel::PENDING_SIGN_UPS,
        reason: "Older releases ignore @largeCascade, and would show records that were deleted.",
    },
    Feature {
        is_used: has_live_data,
        level: FeatureLevel::LIVE_DATA,
        reason: "Older releases ignore @history, @ttl and @bucket.",
    },
    Feature {
        is_used: |catalog| !catalog.logic.is_empty(),
        level: FeatureLevel::FUNCTIONS,
        reason: "Older releases would write without running the triggers.",
    },
    Feature {
        is_used: |catalog| catalog.logic.functions.iter().any(|function| function.is_action),
        level: FeatureLevel::EXACT_RESULTS,
        reason: "Older releases would run an @action inside a transaction.",
    },
    Feature {
        is_used: Catalog::has_positions,
        level: FeatureLevel::SEARCH,
        reason: "Older releases cannot read a schema that has a GeoPoint or a Vector.",
    },
    Feature {
        is_used: |catalog| catalog.all_fields().filter_map(|field| field.vector).any(|space| space.approximate),
        level: FeatureLevel::EXACT_RESULTS,
        reason: "Older releases do not understand an approximate @vector.",
    },
    Feature {
        is_used: has_wider_vectors,
        level: FeatureLevel::EXACT_RESULTS,
        reason: "Older releases do not understand near on a vector, or a vector as base64.",
    },
    Feature {
        is_used: Catalog::has_text_index,
        level: FeatureLevel::SEARCH,
        reason: "Older releases would write wrong entries into an index of words or trigrams.",
    },
    Feature {
        is_used: |catalog| {
            catalog.all_fields().filter_map(|field| field.search).any(|it| it.names_analyzer || !it.analyzer.is_first())
                || catalog.collections.iter().any(|each| !each.synonyms.is_empty())
        },
        level: FeatureLevel::EXACT_RESULTS,
        reason: "Older releases have one analyzer for @search, and no @synonyms.",
    },
    Feature {
        is_used: |catalog| catalog.all_fields().filter_map(Field::sequence).any(|sequence| sequence.cycles),
        level: FeatureLevel::EXACT_RESULTS,
        reason: "Older releases would stop at the end of a sequence that cycles.",
    },
    Feature {
        is_used: |catalog| {
            catalog.all_fields().flat_map(|field| &field.computed).any(|it| it.expression.converts_floats())
        },
        level: FeatureLevel::EXACT_RESULTS,
        reason: "Older releases cannot read a computed field that converts floats.",
    },
    Feature {
        is_used: |catalog| catalog.logic.hooks.iter().any(|hook| !hook.methods.is_empty()),
        level: FeatureLevel::EXACT_RESULTS,
        reason: "Older releases do not understand the methods of a hook.",
    },
    Feature {
        is_used: |catalog| catalog.all_fields().any(|field| matches!(field.column_type(), Some((ColumnType::Inet, _)))),
        level: FeatureLevel::EXACT_RESULTS,
        reason: "Older releases cannot read a schema that has the SQL type inet.",
    },
    Feature {
        is_used: |catalog| {
            catalog.all_fields().any(|field| matches!(field.column_type(), Some((ColumnType::HalfVec, _))))
        },
        level: FeatureLevel::EXACT_RESULTS,
        reason: "Older releases cannot read a schema that has the SQL type halfvec.",
    },
    Feature {
        is_used: |catalog| {
            catalog.collections.iter().flat_map(|each| &each.index_mappings).any(|it| !it.parameters.is_empty())
        },
        level: FeatureLevel::EXACT_RESULTS,
        reason: "Older releases do not understand the parameters of an index.",
    },
    Feature {
        is_used: |catalog| catalog.collections.iter().flat_map(|each| &each.table).any(|it| !it.comments.is_empty()),
        level: FeatureLevel::EXACT_RESULTS,
        reason: "Older releases do not understand a comment on a constraint.",
    },
    Feature {
        is_used: |catalog| catalog.all_fields().any(Field::is_by_value),
        level: FeatureLevel::EXACT_RESULTS,
        reason: "Older releases would not check a foreign key by value.",
    },
    Feature {
        is_used: |catalog| catalog.collections.iter().any(Collection::has_disabled_keys),
        level: FeatureLevel::EXACT_RESULTS,
        reason: "Older releases cannot disable the foreign keys of a table.",
    },
    Feature {
        is_used: |catalog| checks_have(catalog, tests_a_part) || rules_have(catalog, tests_a_part),
        level: FeatureLevel::EXACT_RESULTS,
        reason: "Older releases do not understand text in a filter of JSON, or some in that of a list of scalars.",
    },
    Feature {
        is_used: |catalog| {
            catalog.all_fields().any(|it| it.search.is_some() && it.kind != FieldKind::Scalar(Scalar::String))
        },
        level: FeatureLevel::EXACT_RESULTS,
        reason: "Older releases search only a String.",
    },
    Feature {
        is_used: has_wider_places,
        level: FeatureLevel::EXACT_RESULTS,
        reason: "Older releases do not understand a height, or this shape.",
    },
    Feature {
        is_used: measures_bytes,
        level: FeatureLevel::EXACT_RESULTS,
        reason: "Older releases do not understand the length of Bytes.",
    },
    Feature {
        is_used: |catalog| checks_have(catalog, |field, _| matches!(field.kind, FieldKind::ToOne { .. })),
        level: FeatureLevel::EXACT_RESULTS,
        reason: "Older releases do not understand a check of a reference.",
    },
    Feature {
        is_used: |catalog| catalog.logic.schedules.iter().any(|each| matches!(each.times, Times::Cron { .. })),
        level: FeatureLevel::EXACT_RESULTS,
        reason: "Older releases cannot read a schedule that has a cron line.",
    },
    Feature {
        is_used: |catalog| catalog.logic.functions.iter().any(|function| function.clock_micros.is_some()),
        level: FeatureLevel::EXACT_RESULTS,
        reason: "Older releases give a query no clock.",
    },
    Feature {
        is_used: Catalog::has_files,
        level: FeatureLevel::EXACT_RESULTS,
        reason: "Older releases would write and delete a File without its bytes.",
    },
    Feature {
        is_used: |catalog| catalog.collections.iter().any(|each| !each.derived.is_empty()),
        level: FeatureLevel::EXACT_RESULTS,
        reason: "Older releases lack computed fields that follow relations.",
    },
    Feature {
        is_used: has_wider_operands,
        level: FeatureLevel::EXACT_RESULTS,
        reason: "Older releases cannot compute a field from another computed field, an enum, JSON or two times, nor \
                 copy every scalar.",
    },
    Feature {
        is_used: |catalog| {
            rules_have(catalog, |field, test| {
                field.is_to_many() && test.field("where").or(test.field("having")).is_some()
            })
        },
        level: FeatureLevel::EXACT_RESULTS,
        reason: "Older releases skip a rule that has where or having on a list of records.",
    },
    Feature {
        is_used: |catalog| {
            let mut rules = catalog.all_fields().flat_map(|field| &field.rules);
            rules.any(|rule| rule.operations.contains(&AccessOperation::Link))
        },
        level: FeatureLevel::FINER_ACCESS,
        reason: "Older releases do not understand LINK in the rule of a field.",
    },
    Feature {
        is_used: |catalog| {
            let derived = catalog.collections.iter().flat_map(|each| &each.derived);
            derived.filter_map(|field| field.computed_relation()?.filter.as_ref()).any(tests_existence)
        },
        level: FeatureLevel::FINER_ACCESS,
        reason: "Older releases refuse some: {} and none: {} in the where of a computed relation.",
    },
    Feature {
        is_used: |catalog| catalog.is_strict,
        level: FeatureLevel::FINER_ACCESS,
        reason: "Older releases would answer what @strict refuses.",
    },
    Feature {
        is_used: |catalog| {
            let derived = catalog.collections.iter().flat_map(|each| &each.derived);
            derived.filter_map(Field::computed_relation).any(|relation| relation.takes_first)
        },
        level: FeatureLevel::FINER_ACCESS,
        reason: "Older releases choose the first record of a computed relation only by an orderBy.",
    },
    Feature { is_used: Catalog::is_sealed, level: FeatureLevel::PRIVACY, reason: "Older releases ignore @encrypted." },
    Feature {
        is_used: is_extended,
        level: FeatureLevel::EXTENDED_SDL,
        reason: "Older releases do not understand @deprecated, type extensions, the length of a text, or these \
                 declarations of SQL.",
    },
];

impl Catalog {
    /// The highest of its [`Catalog::required_levels`]; `None` if every release can serve it.
    ///
    /// [Annotations](crate::sdl::is_annotated) need no level. Nor do conversions of values and relations: the schema
    /// change that makes them refuses members of level 0.
    pub fn required_level(&self) -> Option<RequiredLevel> {
        self.required_levels().into_iter().max_by_key(|required| required.level)
    }

    /// Whether it uses a feature of a higher level than `level`.
    pub fn requires_more_than(&self, level: FeatureLevel) -> bool {
        FEATURES.iter().any(|feature| feature.level > level && (feature.is_used)(self))
    }

    /// The level of each feature that it uses.
    pub fn required_levels(&self) -> Vec<RequiredLevel> {
        let used = FEATURES.iter().filter(|feature| (feature.is_used)(self));
        used.map(|feature| RequiredLevel { level: feature.level, reason: feature.reason }).collect()
    }
}

fn has_live_data(catalog: &Catalog) -> bool {
    !catalog.buckets.is_empty() || catalog.collections.iter().any(|each| each.history.is_some() || each.ttl.is_some())
}

/// Whether it has `@deprecated`, which releases below level 5 drop; a type extension, which their DDL cannot edit; or the
/// `length` of a text in a check or a rule, or a declaration of SQL, which they cannot decode or would break.
pub fn is_extended(catalog: &Catalog) -> bool {
    let measures_text: FieldTest = |field, operators| field.is_text() && operators.field("length").is_some();
    let uses = |fields: &[Field], checks: &[Check]| {
        fields.iter().any(|field| field.deprecated.is_some() || has_declaration(field))
            || checks.iter().any(|check| check.condition.is_some())
    };
    catalog.collections.iter().any(|each| uses(&each.fields, &each.checks))
        || catalog.embedded.iter().any(|each| uses(&each.fields, &each.checks))
        || checks_have(catalog, measures_text)
        || rules_have(catalog, measures_text)
        || catalog.enums.iter().flat_map(|each| &each.values).any(|value| value.deprecated.is_some())
        || catalog.conversions.iter().any(|conversion| conversion.of_keys().is_some())
        || catalog.collections.iter().flat_map(|each| &each.index_mappings).any(has_formula)
        || catalog.embedded.iter().any(|each| has_annotation(&each.fields, &each.checks))
        || catalog.abstract_types.iter().flat_map(|each| &each.fields).any(|field| field.deprecated.is_some())
        || !catalog.sql_schemas.is_empty()
        || !catalog.unowned_sequences.is_empty()
        || catalog.sdl.contains("extend")
            && document::parse(&catalog.sdl).is_ok_and(|parsed| parsed.definitions.iter().any(extension::is_extension))
}

fn has_formula(mapping: &IndexMapping) -> bool {
    !mapping.expressions.is_empty() || mapping.predicate.is_some()
}

/// Whether a field has a type or a default that those releases do not know, or bounds that they would not keep.
fn has_declaration(field: &Field) -> bool {
    use ColumnType::{Json, Real, SmallInt, Time, Timestamp};
    !matches!(field.column_type(), None | Some((SmallInt | Real | Timestamp | Time | Json, [])))
        || matches!(field.default, Some(Default::Uuid | Default::Key(_) | Default::Later(_) | Default::Sql))
        || field.column.as_ref().is_some_and(|column| {
            let (sequence, key) = (column.sequence.as_ref(), column.foreign_key.as_ref());
            sequence.is_some_and(|it| it.min.is_some() || it.max.is_some() || it.bytes.is_some())
                || column.declared.is_some() && field.computed.is_some()
                || key.is_some_and(|it| !it.types.is_empty() || !column.references.is_empty())
                || key.is_some_and(|it| it.on_update == ReferentialAction::SetNull)
        })
}

fn has_wider_vectors(catalog: &Catalog) -> bool {
    let has_near: FieldTest = |field, operators| field.vector.is_some() && operators.field("near").is_some();
    let is_base64 = |field: &Field| {
        field.kind == FieldKind::Scalar(Scalar::Vector)
            && matches!(field.default, Some(Default::Value(Input::String(_))))
    };
    checks_have(catalog, has_near) || rules_have(catalog, has_near) || catalog.all_fields().any(is_base64)
}

fn measures_bytes(catalog: &Catalog) -> bool {
    let has_length: FieldTest = |field, operators| field.is_bytes() && operators.field("length").is_some();
    checks_have(catalog, has_length)
        || rules_have(catalog, has_length)
        || catalog.all_fields().flat_map(|field| &field.computed).any(|computed| computed.expression.measures_bytes())
}

fn has_wider_places(catalog: &Catalog) -> bool {
    let is_wider: FieldTest = |field, operators| {
        let is_wider_shape = |shape: &Input| matches!(shape, Input::Object(_)) && !scalar::is_plain_shape(shape);
        field.kind == FieldKind::Scalar(Scalar::GeoPoint)
            && (operators.field("within").is_some_and(is_wider_shape)
                || operators.field("near").and_then(|near| near.field("point")).is_some_and(scalar::has_height))
    };
    let has_height = |field: &Field| {
        field.kind == FieldKind::Scalar(Scalar::GeoPoint)
            && matches!(&field.default, Some(Default::Value(point)) if scalar::has_height(point))
    };
    checks_have(catalog, is_wider) || rules_have(catalog, is_wider) || catalog.all_fields().any(has_height)
}

fn has_wider_operands(catalog: &Catalog) -> bool {
    use Function::{Elapsed, JsonNumber, JsonText};
    let has = |collection: &Collection, field: &Field| {
        let Some(computed) = &field.computed else { return false };
        let is_enum = |path: &[vivarium_storage::FieldId]| {
            collection.field_at(catalog, path).is_some_and(|it| matches!(it.kind, FieldKind::Enum(_)))
        };
        let mut is_wider = field.is_text() && field.kind != FieldKind::Scalar(Scalar::String);
        computed.expression.for_each_part(&mut |part| {
            is_wider |= match part {
                Expression::Field(path) | Expression::ListAggregate(_, path) => is_enum(path),
                other => {
                    matches!(other, Expression::Inlined(..) | Expression::Apply(Elapsed | JsonText | JsonNumber, _))
                }
            };
        });
        is_wider
    };
    catalog.collections.iter().any(|collection| collection.fields.iter().any(|field| has(collection, field)))
}

/// Whether a filter has `some: {}` or `none: {}` at any depth.
fn tests_existence(filter: &Input) -> bool {
    match filter {
        Input::List(parts) => parts.iter().any(tests_existence),
        Input::Object(members) => members.iter().any(|(name, value)| {
            let is_empty = matches!(value, Input::Object(inner) if inner.is_empty());
            is_empty && matches!(name.as_str(), "some" | "none") || tests_existence(value)
        }),
        _ => false,
    }
}

fn tests_a_part(field: &Field, operators: &Input) -> bool {
    let is_plain = matches!(field.kind, FieldKind::Scalar(_) | FieldKind::Enum(_));
    is_plain && operators.field(if field.list.is_some() { "some" } else { "text" }).is_some()
}

/// Recognises a test by its field and its operators.
type FieldTest = fn(&Field, &Input) -> bool;

fn checks_have(catalog: &Catalog, test: FieldTest) -> bool {
    let have = |fields: &[Field], checks: &[Check]| {
        checks.iter().any(|check| filter_has(catalog, fields, &check.predicate, test))
    };
    catalog.collections.iter().any(|each| have(&each.fields, &each.checks))
        || catalog.embedded.iter().any(|each| have(&each.fields, &each.checks))
}

fn rules_have(catalog: &Catalog, test: FieldTest) -> bool {
    let have = |fields: &[Field], rules: &[Rule]| {
        let rules = rules.iter().chain(fields.iter().flat_map(|field| &field.rules));
        rules.flat_map(Rule::conditions).any(|filter| filter_has(catalog, fields, filter, test))
    };
    catalog.collections.iter().any(|each| have(&each.fields, &each.rules))
        || catalog.embedded.iter().any(|each| have(&each.fields, &[]))
}

/// Whether a filter of the type with these fields, or one in a list, has the test at any depth.
fn filter_has(catalog: &Catalog, fields: &[Field], filter: &Input, test: FieldTest) -> bool {
    let members = match filter {
        Input::Object(members) => members,
        Input::List(parts) => return parts.iter().any(|part| filter_has(catalog, fields, part, test)),
        _ => return false,
    };
    members.iter().any(|(name, value)| {
        // No field has the name of a logical operator.
        let Some(field) = fields.iter().find(|field| field.name == *name) else {
            return name != "id" && filter_has(catalog, fields, value, test);
        };
        let inner = match (field.kind, field.relation()) {
            (FieldKind::Embedded(id), _) => catalog.embedded(id).map(|each| &each.fields),
            (_, Some((target, _))) => catalog.collection(target).map(|each| &each.fields),
            _ => None,
        };
        match inner {
            _ if test(field, value) => true,
            None => false,
            Some(inner) if field.list.is_none() && !field.is_to_many() => filter_has(catalog, inner, value, test),
            Some(inner) => ["some", "every", "none"]
                .iter()
                .filter_map(|quantifier| value.field(quantifier))
                .any(|filter| filter_has(catalog, inner, filter, test)),
        }
    })
}
