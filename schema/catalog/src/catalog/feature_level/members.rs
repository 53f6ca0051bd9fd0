//! Every member and variant of the stored catalog, with the feature level that it needs. A new one does not compile
//! until it is listed here.
//!
//! `Type @ 2` is the level of all its members, and `member @ 5` an exception. 0 says that the first release can serve
//! the catalog, perhaps without that member: something new that an older release would misread needs a new level.

use crate::Input;
use crate::catalog::*;
use crate::input::CoercedScalar;
use crate::javascript::LazySourceMap;
use crate::search::vector::{Metric, VectorSpace};
use crate::search::{Analyzer, Language, Spelling};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock};
use vivarium_storage::cipher::{Blinder, Fingerprint, Generation};
use vivarium_storage::key::Direction;
use vivarium_storage::{CollectionId, FieldId, IndexId};

/// Levels by the names of members and variants.
pub(super) type Levels = BTreeMap<&'static str, u8>;

/// The members that are set in a catalog, and the variants that it has.
pub(super) fn used_by(catalog: &Catalog) -> Levels {
    let mut used = Levels::new();
    catalog.visit(&mut used);
    used
}

/// The members and variants whose level is not that of their type.
pub(super) fn exceptions() -> Levels {
    MEMBER_EXCEPTIONS.iter().chain(VARIANT_EXCEPTIONS).copied().collect()
}

trait Stored {
    /// Adds what it uses. False if it is not set: `None`, `false`, an empty list, or a struct of these.
    fn visit(&self, used: &mut Levels) -> bool;
}

impl Stored for LazySourceMap {
    /// It is a comment in the module's text, which an older release ignores.
    fn visit(&self, _: &mut Levels) -> bool {
        false
    }
}

impl Stored for Analyzer {
    fn visit(&self, _: &mut Levels) -> bool {
        !self.is_first()
    }
}

impl Stored for SignInMethods {
    fn visit(&self, _: &mut Levels) -> bool {
        !self.is_default()
    }
}

macro_rules! level {
    ($of_type:literal) => {
        $of_type
    };
    ($of_type:literal, $own:literal) => {
        $own
    };
}

macro_rules! structs {
    ($($name:ident @ $level:literal { $($member:ident $(@ $own:literal)?),* })*) => {
        const MEMBER_EXCEPTIONS: &[(&str, u8)] =
            &[$($($((concat!(stringify!($name), ".", stringify!($member)), $own),)?)*)*];

        $(impl Stored for $name {
            fn visit(&self, used: &mut Levels) -> bool {
                let $name { $($member),* } = self;
                let mut is_set = false;
                $(if $member.visit(used) {
                    used.insert(concat!(stringify!($name), ".", stringify!($member)), level!($level $(, $own)?));
                    is_set = true;
                })*
                is_set
            }
        })*
    };
}

macro_rules! enums {
    ($($name:ident @ $level:literal {
        $($variant:ident $(($($item:ident),*))? $({ $($member:ident),* })? $(@ $own:literal)?),*
    })*) => {
        const VARIANT_EXCEPTIONS: &[(&str, u8)] =
            &[$($($((concat!(stringify!($name), "::", stringify!($variant)), $own),)?)*)*];

        $(impl Stored for $name {
            fn visit(&self, used: &mut Levels) -> bool {
                match self {
                    $($name::$variant $(($($item),*))? $({ $($member),* })? => {
                        $($($item.visit(used);)*)?
                        $($($member.visit(used);)*)?
                        used.insert(concat!(stringify!($name), "::", stringify!($variant)), level!($level $(, $own)?));
                    })*
                }
                true
            }
        })*
    };
}

macro_rules! leaves {
    ($($name:ty),*) => {
        $(impl Stored for $name {
            fn visit(&self, _: &mut Levels) -> bool {
                true
            }
        })*
    };
}

structs! {
    Catalog @ 0 {
        version, sdl, collections, embedded, enums, abstract_types, account @ 2, buckets @ 3, logic @ 7,
        sql_schemas @ 5, unowned_sequences @ 5, upload_type @ 9, key_generation, next_collection, next_type,
        next_index, conversions, pending, is_strict @ 10, is_restricted
    }
    Collection @ 0 {
        id, name, singular, plural, description, operations, read_only_id, fields, derived @ 9, indexes,
        index_mappings, checks, rules @ 2, history @ 3, ttl @ 3, has_large_cascade @ 11, sealed @ 6, synonyms @ 9,
        table, next_field
    }
    Operations @ 0 { get, list, aggregate, create, update, upsert, delete, subscribe }
    AbstractType @ 0 { name, plural, description, interface, fields, members }
    SharedField @ 0 { name, description, deprecated @ 5 }
    Embedded @ 0 { id, name, description, fields, checks, next_field }
    EnumType @ 0 { id, name, description, values, sql_name, sql_schema, next_value }
    EnumValue @ 0 { number, name, sql_name, description, deprecated @ 5 }
    Field @ 0 {
        id, name, description, deprecated @ 5, kind, required, list, default, updated_at, auto_increment, read_only,
        hidden, encrypted @ 6, precision, vector @ 8, computed, search @ 8, column, restrictions, rules @ 2
    }
    List @ 0 { element_required }
    Precision @ 0 { digits, scale }
    Computed @ 0 { expression, stored }
    Check @ 0 { predicate, message, field, name, condition @ 5 }
    Index @ 0 { id, name, elements, unique, relation, ready }
    IndexElement @ 0 { path, json, direction, each, kind, blind @ 6 }
    PendingCatalog @ 0 { target, lossy, closed }
    Pairs @ 0 { index, unique, held }
    TableMapping @ 0 { name, schema, key, comments @ 9, has_disabled_keys @ 9 }
    ConstraintComment @ 9 { constraint, text }
    ColumnMapping @ 0 {
        names, column_type, modifiers @ 5, default, declared, sequence, references, link_table, foreign_key
    }
    SequenceMapping @ 0 { name, kind, bytes @ 5, start, min @ 5, max @ 5, cache, cycles @ 9 }
    IndexMapping @ 0 {
        index, unique, name, constraint, deferral, method, expressions @ 5, options, include, predicate @ 5,
        parameters @ 9
    }
    ForeignKeyMapping @ 0 {
        name, on_update, restricts_deletes, deferral, is_match_full, order, types @ 5, fields @ 9, parts @ 9
    }
    Account @ 2 { collection, login, role, subject, verified, methods @ 9, pending_sign_ups @ 11 }
    Rule @ 2 { operations, roles, filter, check }
    BucketRule @ 3 { bucket, rule, owner }
    History @ 3 { retain_micros }
    Ttl @ 3 { field, after_micros, index }
    KeyConversion @ 5 { holder, reference, values, target, key, direction }
    BlindKey @ 6 { generation, blinder, missing }
    Logic @ 7 { functions, inputs, triggers, hooks, schedules, mail, module }
    Module @ 7 { name, text, digest, exports, source_map }
    RootFunction @ 7 { field, is_mutation, is_action @ 9, arguments, rule, clock_micros @ 9 }
    InputType @ 7 { name, description, fields }
    Argument @ 7 { name, description, kind, required, list, default }
    Trigger @ 7 { collection, run, on }
    Hook @ 7 { name, run, secret, methods @ 9 }
    Schedule @ 7 { run, times }
    Searchable @ 8 { language, weight, analyzer @ 9, names_analyzer @ 9 }
    Spelling @ 9 { folded, written }
    VectorSpace @ 8 { dimensions, metric, approximate @ 9 }
    Related @ 9 { path, value, aggregate }
    ComputedRelation @ 9 { branches, abstract_type, filter, order, takes_first @ 10 }
    Branch @ 9 { target, path }
}

enums! {
    Times @ 7 { Every { every_micros, offset_micros }, Cron { cron, time_zone } @ 9 }
    FieldKind @ 0 {
        Scalar(scalar), Enum(id), Embedded(id), ToOne { target, inverse, on_delete, index },
        OneToOne { target, field, index }, OneToMany { target, field, index },
        ManyToMany { target, inverse, links, inverse_links, on_delete }
    }
    Scalar @ 0 {
        Id, String, Int, Float, Boolean, BigInt, Decimal, DateTime, Date, Duration, Uuid, Bytes, Json, Email,
        CountryCode, GeoPoint @ 8, Vector @ 8
    }
    OnDelete @ 0 { Restrict, Cascade, SetNull }
    Default @ 0 { Value(input), Now, Uuid @ 5, Key(input) @ 5, Caller(name) @ 2, Later(micros) @ 5, Sql @ 5 }
    Input @ 0 {
        Null, Bool(value), Int(value), Number(digits), String(text), Enum(name), List(items), Object(members),
        Coerced(scalar)
    }
    Expression @ 0 {
        Null, Boolean(value), Whole(value), Decimal { digits, scale }, Text(text), Field(path),
        ListAggregate(aggregate, path), Apply(function, operands), Inlined(scalar, precision, inner) @ 9,
        Related(related) @ 9, Relation(relation) @ 9
    }
    Path @ 9 { Field(ids), Chain(paths), Reach { step, least, most }, Union(paths), Coalesce(paths) }
    ListAggregate @ 0 { Sum, Average, Least, Greatest, Count, Join(separator) }
    Function @ 0 {
        Add, Subtract, Multiply, Divide, Negate, Concatenate, Equal, NotEqual, Less, LessOrEqual, Greater,
        GreaterOrEqual, And, Or, Not, If, Coalesce, Lower, Upper, Trim, Length, Absolute, Round, Floor, Ceiling,
        Float @ 9, Real @ 9, RoundToEven @ 9, Decimal @ 9, Text @ 9, ByteLength @ 9, Elapsed @ 9, JsonText @ 9,
        JsonNumber @ 9
    }
    Direction @ 0 { Ascending, Descending }
    ElementKind @ 0 { Value, Trigrams @ 8, Words @ 8, Words2 @ 9, Point @ 8 }
    Conversion @ 0 {
        Values { owner, from, to }, References { holder, field, from }, Links { near, far, links, inverse_links, from },
        Keys(conversion) @ 5
    }
    Owner @ 0 { Collection(id), Embedded(id) }
    ColumnType @ 0 {
        SmallInt, Real, Timestamp, Time, Json, TimestampTz @ 5, Varchar @ 5, Char @ 5, Numeric @ 5, Jsonb @ 5, Enum @ 5,
        Inet @ 9, HalfVec @ 9
    }
    SequenceKind @ 0 { Serial, ByDefault, Always }
    KeyConstraint @ 0 { Primary, Unique, None }
    Deferral @ 0 { Never, Immediate, Deferred }
    ReferentialAction @ 0 { NoAction, Restrict, Cascade, SetNull @ 5 }
    AccessOperation @ 2 { Read, Create, Update, Delete, Link, Subscribe, History }
    KeyDirection @ 5 { ToReference, ToValues }
    ArgumentKind @ 7 { Scalar(scalar), Enum(id), Input(name), Upload }
    ChangeKind @ 7 { Created, Updated, Deleted, Entered, Left, Expired }
    Metric @ 8 { Cosine, Euclidean, Dot }
}

leaves!(u8, u16, u32, u64, usize, i64, String, Arc<str>, CollectionId, FieldId, IndexId, Generation, Language);
// These are never stored.
leaves!(Restrictions, Arc<CoercedScalar>, Arc<OnceLock<Blinder>>, Arc<Mutex<Option<Fingerprint>>>);

impl Stored for bool {
    fn visit(&self, _: &mut Levels) -> bool {
        *self
    }
}

impl<T: Stored> Stored for Option<T> {
    fn visit(&self, used: &mut Levels) -> bool {
        if let Some(value) = self {
            value.visit(used);
        }
        self.is_some()
    }
}

impl<T: Stored> Stored for Vec<T> {
    fn visit(&self, used: &mut Levels) -> bool {
        for item in self {
            item.visit(used);
        }
        !self.is_empty()
    }
}

impl Stored for Collections {
    fn visit(&self, used: &mut Levels) -> bool {
        Vec::from_iter(self.iter().cloned()).visit(used)
    }
}

impl<T: Stored> Stored for Box<T> {
    fn visit(&self, used: &mut Levels) -> bool {
        T::visit(self, used)
    }
}

impl Stored for (String, Input) {
    fn visit(&self, used: &mut Levels) -> bool {
        self.1.visit(used)
    }
}
