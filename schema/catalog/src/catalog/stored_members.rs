//! Every member and variant of the stored catalog. A new one does not compile until it is listed here.
//!
//! Before you list it, decide what the previous release would do with it. If that release would misread the catalog, or
//! store data that violates it, the schema change must require a new feature level: see docs/internals/wire.md.

use crate::Input;
use crate::catalog::*;
use crate::search::Spelling;
use crate::search::vector::{Metric, VectorSpace};
use vivarium_storage::key::Direction;

macro_rules! structs {
    ($($name:ident { $($member:ident),* })*) => {
        $(const _: fn(&$name) = |value| {
            let $name { $($member: _),* } = value;
        };)*
    };
}

macro_rules! enums {
    ($($name:ident { $($variant:ident $(($($item:ident),*))? $({ $($member:ident),* })?),* })*) => {
        $(const _: fn(&$name) = |value| match value {
            $($name::$variant $(($($item),*))? $({ $($member: _),* })? => {
                $($(let _ = $item;)*)?
            })*
        };)*
    };
}

structs! {
    Catalog {
        version, sdl, collections, embedded, enums, abstract_types, account, buckets, logic, sql_schemas,
        unowned_sequences, upload_type, key_generation, next_collection, next_type, next_index, conversions, pending,
        is_strict, is_restricted, migrations
    }
    Migrations { done, run }
    DoneMigration { name, digest }
    MigrationRun { is_offline, holds_jobs, additions, active, is_scanning }
    ActiveMigration { name, module, collections }
    Additions { objects, enums, fields, values, indexes }
    Collection {
        id, name, singular, plural, description, operations, read_only_id, fields, derived, indexes, index_mappings,
        checks, rules, history, ttl, has_large_cascade, sealed, synonyms, table, next_field
    }
    Operations { get, list, aggregate, create, update, upsert, delete, subscribe }
    AbstractType { name, plural, description, interface, fields, members }
    SharedField { name, description, deprecated }
    Embedded { id, name, description, fields, checks, next_field }
    EnumType { id, name, description, values, sql_name, sql_schema, next_value }
    EnumValue { number, name, sql_name, description, deprecated }
    Field {
        id, name, description, deprecated, kind, required, list, default, updated_at, auto_increment, read_only, hidden,
        encrypted, precision, vector, computed, search, column, restrictions, rules
    }
    List { element_required }
    Precision { digits, scale }
    Computed { expression, stored }
    Check { predicate, message, field, name, condition }
    Index { id, name, elements, unique, relation, ready }
    IndexElement { path, json, direction, each, kind, blind }
    PendingCatalog { target, lossy, closed }
    Pairs { index, unique, held }
    TableMapping { name, schema, key, comments, has_disabled_keys }
    ConstraintComment { constraint, text }
    ColumnMapping { names, column_type, modifiers, default, declared, sequence, references, link_table, foreign_key }
    SequenceMapping { name, kind, bytes, start, min, max, cache, cycles }
    IndexMapping {
        index, unique, name, constraint, deferral, method, expressions, options, include, predicate, parameters
    }
    ForeignKeyMapping { name, on_update, restricts_deletes, deferral, is_match_full, order, types, fields, parts }
    Account { collection, login, role, subject, verified, methods, pending_sign_ups }
    Rule { operations, roles, filter, check }
    BucketRule { bucket, rule, owner }
    History { retain_micros }
    Ttl { field, after_micros, index }
    KeyConversion { holder, reference, values, target, key, direction }
    BlindKey { generation, blinder, missing }
    Logic { functions, inputs, triggers, hooks, schedules, mail, module }
    Module { name, text, digest, exports, source_map }
    RootFunction { field, is_mutation, is_action, arguments, rule, clock_micros }
    InputType { name, description, fields }
    Argument { name, description, kind, required, list, default }
    Trigger { collection, run, on }
    Hook { name, run, secret, methods }
    Schedule { run, times }
    Searchable { language, weight, analyzer, names_analyzer }
    Spelling { folded, written }
    VectorSpace { dimensions, metric, approximate }
    Related { path, value, aggregate }
    ComputedRelation { branches, abstract_type, filter, order, takes_first }
    Branch { target, path }
}

enums! {
    Times { Every { every_micros, offset_micros }, Cron { cron, time_zone } }
    FieldKind {
        Scalar(scalar), Enum(id), Embedded(id), ToOne { target, inverse, on_delete, index },
        OneToOne { target, field, index }, OneToMany { target, field, index },
        ManyToMany { target, inverse, links, inverse_links, on_delete }
    }
    Scalar {
        Id, String, Int, Float, Boolean, BigInt, Decimal, DateTime, Date, Duration, Uuid, Bytes, Json, Email,
        CountryCode, GeoPoint, Vector
    }
    OnDelete { Restrict, Cascade, SetNull }
    Default { Value(input), Now, Uuid, Key(input), Caller(name), Later(micros), Sql }
    Input {
        Null, Bool(value), Int(value), Number(digits), String(text), Enum(name), List(items), Object(members),
        Coerced(scalar)
    }
    Expression {
        Null, Boolean(value), Whole(value), Decimal { digits, scale }, Text(text), Field(path),
        ListAggregate(aggregate, path), Apply(function, operands), Inlined(scalar, precision, inner), Related(related),
        Relation(relation)
    }
    Path { Field(ids), Chain(paths), Reach { step, least, most }, Union(paths), Coalesce(paths) }
    ListAggregate { Sum, Average, Least, Greatest, Count, Join(separator) }
    Function {
        Add, Subtract, Multiply, Divide, Negate, Concatenate, Equal, NotEqual, Less, LessOrEqual, Greater,
        GreaterOrEqual, And, Or, Not, If, Coalesce, Lower, Upper, Trim, Length, Absolute, Round, Floor, Ceiling, Float,
        Real, RoundToEven, Decimal, Text, ByteLength, Elapsed, JsonText, JsonNumber
    }
    Direction { Ascending, Descending }
    ElementKind { Value, Trigrams, Words, Words2, Point }
    Conversion {
        Values { owner, from, to }, References { holder, field, from }, Links { near, far, links, inverse_links, from },
        Keys(conversion)
    }
    Owner { Collection(id), Embedded(id) }
    ColumnType {
        SmallInt, Real, Timestamp, Time, Json, TimestampTz, Varchar, Char, Numeric, Jsonb, Enum, Inet, HalfVec
    }
    SequenceKind { Serial, ByDefault, Always }
    KeyConstraint { Primary, Unique, None }
    Deferral { Never, Immediate, Deferred }
    ReferentialAction { NoAction, Restrict, Cascade, SetNull }
    AccessOperation { Read, Create, Update, Delete, Link, Subscribe, History }
    KeyDirection { ToReference, ToValues }
    ArgumentKind { Scalar(scalar), Enum(id), Input(name), Upload }
    ChangeKind { Created, Updated, Deleted, Entered, Left, Expired }
    Metric { Cosine, Euclidean, Dot }
}
