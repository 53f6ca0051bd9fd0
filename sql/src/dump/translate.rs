//! Declares the source's tables as collections, using the SQL port's DDL, one constraint at a time.
//!
//! Invariant: every table is declared so that its rows fit. Anything omitted or changed for that gets a [`Remark`].

use super::column::Column;
use super::constraints::named;
use super::excerpt;
use super::order::local_names;
use super::remark::Remark;
use super::source::{ForeignKey, SourceSchema, Table};
use super::tokens::Name;
use crate::ddl::Draft;
use crate::tables::declaration::integer_max;
use crate::tables::names::literal;
use std::collections::{BTreeMap, BTreeSet};
use vivarium_schema::Catalog;
use vivarium_sql_engine::{Error, NO_MODIFIER, SqlState, Type, parse};

/// A schema for a source.
#[derive(Clone, Debug)]
pub struct Translation {
    /// The existing schema plus the source's tables, with the remarks as comments.
    pub sdl: String,
    /// By kind and name.
    pub remarks: Vec<Remark>,
}

/// What is known about timestamps without a zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Timestamps {
    /// Nothing. They are treated as UTC, and SQL shows them unchanged.
    Unzoned,
    /// The user has named their zone, so they become instants.
    Zoned,
}

/// How much of a table one attempt declares. If the SDL cannot express an attempt, a simpler one follows.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Detail {
    WithoutKey,
    WithoutLimits,
    WithoutName,
    All,
}

#[derive(Clone)]
pub(super) struct Translator<'s> {
    pub(super) source: &'s SourceSchema,
    timestamps: Timestamps,
    /// The tables in write order, with their destination names.
    pub(super) tables: Vec<(usize, String)>,
    pub(super) enums: BTreeMap<Name, String>,
    pub(super) draft: Draft,
    pub(super) remarks: BTreeSet<Remark>,
    /// Check the whole SDL after each statement. That is slow, and finds the one that has made it invalid.
    checks_each: bool,
}

/// Adds the source's tables to a schema that has none of them.
///
/// # Errors
/// A message, if a table cannot be declared at all.
pub fn translate(source: &SourceSchema, catalog: &Catalog, timestamps: Timestamps) -> Result<Translation, String> {
    let translator = Translator::new(source, catalog, timestamps)?;
    translator.clone().finish().or_else(|_| Translator { checks_each: true, ..translator }.finish())
}

pub(super) fn reason(error: Error) -> String {
    error.detail.filter(|_| error.code == SqlState::INVALID_TABLE_DEFINITION).unwrap_or(error.message)
}

impl<'s> Translator<'s> {
    pub(super) fn new(source: &'s SourceSchema, catalog: &Catalog, timestamps: Timestamps) -> Result<Self, String> {
        let selected = || (0..source.tables.len()).filter(|at| source.is_selected(*at));
        let columns = || selected().flat_map(|at| &source.tables[at].columns);
        let used = BTreeSet::from_iter(
            source.tables.iter().flat_map(|table| &table.columns).flat_map(|column| &column.sequence),
        );
        let unused = source.sequences.keys().filter(|name| !used.contains(name) && source.selection.includes(name));
        let unused = unused.map(|name| Remark::new("sequence", name, "left out: no column uses it"));
        Ok(Translator {
            source,
            timestamps,
            tables: source.named(),
            enums: local_names(columns().filter_map(|column| column.enum_name.as_ref())),
            draft: Draft::new(catalog).map_err(reason)?.linking(),
            remarks: source.remarks.iter().cloned().chain(unused).collect(),
            checks_each: false,
        })
    }

    fn finish(mut self) -> Result<Translation, String> {
        self.enums.clone().keys().for_each(|name| self.create_enum(name));
        self.declare(0..self.tables.len())?;
        let sdl = self.draft.finish().map_err(reason)?.pop().map(|step| step.sdl).unwrap_or_default();
        let comments: String = self.remarks.iter().map(|remark| format!("# {remark}\n")).collect();
        let heading = if comments.is_empty() { "" } else { "\n# Not carried over from PostgreSQL as it was:\n" };
        Ok(Translation {
            sdl: format!("{}\n{heading}{comments}", sdl.trim_end()),
            remarks: Vec::from_iter(self.remarks),
        })
    }

    pub(super) fn create_enum(&mut self, name: &Name) {
        let labels = Vec::from_iter(self.source.enums[name].iter().map(|label| literal(label))).join(", ");
        if !self.attempt("enum", name, &format!("CREATE TYPE {} AS ENUM ({labels})", quote(&self.enums[name]))) {
            self.enums.remove(name);
        }
    }

    /// Declares the tables at these positions.
    pub(super) fn declare(&mut self, places: impl Iterator<Item = usize>) -> Result<(), String> {
        let (links, records): (Vec<usize>, Vec<usize>) =
            places.partition(|place| self.source.is_links(self.tables[*place].0));
        records.iter().try_for_each(|place| self.create(*place))?;
        // A foreign key may refer to a unique key of a later table.
        records.iter().for_each(|place| self.add_keys(*place));
        // Foreign keys follow the table order, so a key that consists of references is complete before it is
        // referenced.
        records.iter().for_each(|place| self.constrain(*place));
        for place in links {
            let table = self.table(place);
            let declared = |key: &ForeignKey| {
                self.foreign_key(place, key).map(|clause| format!("{}{clause} {}", named(&key.name), key.options))
            };
            let keys = table.foreign_keys.iter().map(declared).collect::<Result<Vec<_>, _>>();
            if keys.and_then(|keys| self.apply(&self.definition(place, Detail::All, &keys))).is_err() {
                self.create(place)?;
                self.add_keys(place);
                self.constrain(place);
                continue;
            }
            for index in table.indexes.iter().filter(|index| index.columns.is_none()) {
                self.remark("index", &index.name, "left out: its table is a many-to-many relation");
            }
        }
        Ok(())
    }

    fn create(&mut self, place: usize) -> Result<(), String> {
        let table = self.table(place);
        if self.tables[place].1 != table.name.name {
            self.remark("table name", &table.name, format!("becomes {}", self.tables[place].1));
        }
        table.columns.iter().for_each(|column| self.remark_column(place, column));
        let mut refusal = String::new();
        for (detail, lost) in [
            (Detail::All, ""),
            (Detail::WithoutName, "key's name"),
            (Detail::WithoutLimits, "limits"),
            (Detail::WithoutKey, "limits and primary key"),
        ] {
            match self.apply(&self.definition(place, detail, &[])) {
                Ok(()) if detail == Detail::All => return Ok(()),
                Ok(()) => {
                    self.remark("table", &table.name, format!("without its {lost}: {refusal}"));
                    return Ok(());
                }
                Err(reason) => refusal = reason,
            }
        }
        Err(format!("The table {} cannot be a collection: {refusal}. Leave it out with --exclude-table.", table.name))
    }

    fn definition(&self, place: usize, detail: Detail, constraints: &[String]) -> String {
        let table = self.table(place);
        let column = |column: &Column| {
            let not_null = if self.is_required(place, column) { " NOT NULL" } else { "" };
            format!("{} {}{not_null}", quote(&column.name), self.sql_type(column, detail))
        };
        let key = (detail > Detail::WithoutKey && !table.key.is_empty()).then(|| {
            format!(
                "{}PRIMARY KEY ({})",
                named(if detail == Detail::All { &table.key_name } else { "" }),
                list(&table.key)
            )
        });
        let elements = Vec::from_iter(table.stored().map(column).chain(key).chain(constraints.iter().cloned()));
        format!("CREATE TABLE {} ({})", quote(&self.tables[place].1), elements.join(", "))
    }

    /// One reference of a cycle is written after its record, so it cannot be required.
    fn is_required(&self, place: usize, column: &Column) -> bool {
        let is_relaxed = self.circular(place).contains(&&column.name);
        column.not_null && (!is_relaxed || self.table(place).key.contains(&column.name))
    }

    /// The columns of the references that lead to the table itself, or to a later one. They are null for a while.
    pub(super) fn circular(&self, place: usize) -> Vec<&'s String> {
        let keys = self.table(place).foreign_keys.iter().filter(|key| self.is_circular(place, key));
        let columns = |key: &'s ForeignKey| match self.waiting_columns(place, key) {
            waiting if waiting.is_empty() => Vec::from_iter(&key.columns),
            waiting => waiting,
        };
        keys.flat_map(columns).collect()
    }

    /// Whether a foreign key leads to its own table, or to a later one.
    pub(super) fn is_circular(&self, place: usize, key: &ForeignKey) -> bool {
        self.target(key).is_some_and(|target| target >= place)
    }

    /// For a foreign key that is `NOT NULL` in part, and so by value: its other columns that no other key has. While
    /// one of them is null, a row needs no target.
    pub(super) fn waiting_columns<'k>(&self, place: usize, key: &'k ForeignKey) -> Vec<&'k String> {
        let table = self.table(place);
        let is_required = |name: &String| table.column(name).is_some_and(|column| column.not_null);
        let is_shared = |name: &String| table.foreign_keys.iter().filter(|it| it.columns.contains(name)).count() > 1;
        let needs_reference = ["SET NULL", "MATCH FULL"].into_iter().any(|option| key.options.contains(option));
        let is_by_value = key.columns.iter().any(is_required) && !needs_reference;
        key.columns.iter().filter(|name| is_by_value && !is_required(name) && !is_shared(name)).collect()
    }

    /// The start value of a column that uses a sequence. Larger imported keys advance it.
    pub(super) fn start(&self, place: usize, column: &Column) -> Option<i64> {
        let next = (*self.source.sequences.get(column.sequence.as_ref()?)?)?;
        let is_reference = self.table(place).foreign_keys.iter().any(|key| key.columns.contains(&column.name));
        let (ty, _) = column.ty.filter(|(ty, _)| ty.is_integer() && column.not_null && !is_reference)?;
        Some(next.clamp(-integer_max(ty), integer_max(ty)))
    }

    pub(super) fn sql_type(&self, column: &Column, detail: Detail) -> String {
        let Some((ty, modifier)) = column.ty.filter(|_| column.misfit.is_none()) else { return "text".to_owned() };
        let brackets = if ty.element().is_some() { "[]" } else { "" };
        if let Some(name) = column.enum_name.as_ref().and_then(|name| self.enums.get(name)) {
            return format!("{}{brackets}", quote(name));
        }
        let is_kept = detail > Detail::WithoutLimits && keeps_limit(ty, modifier);
        let element = match ty.element().unwrap_or(ty) {
            Type::Timestamp if self.timestamps == Timestamps::Zoned => Type::TimestampTz,
            Type::Bpchar if !is_kept || modifier == NO_MODIFIER => Type::Varchar,
            element => element,
        };
        format!("{}{brackets}", element.with_modifier(if is_kept { modifier } else { NO_MODIFIER }))
    }

    fn remark_column(&mut self, place: usize, column: &Column) {
        let (object, declared) = (format!("{}.{}", self.table(place).name, column.name), &column.declared);
        if column.is_generated {
            return self.remark(
                "generated column",
                object,
                "left out: a dump does not have its values. Declare it with @computed",
            );
        }
        let outcome = match (column.ty, &column.misfit) {
            (None, _) if column.spellings.is_some() => {
                Some(format!("{declared} becomes String, so comparisons and unique keys become case-sensitive"))
            }
            (None, _) => Some(format!("{declared} becomes String")),
            (_, Some(value)) => Some(format!("{declared} becomes String, because of the value {value}")),
            (Some((ty, _)), _)
                if ty.element().unwrap_or(ty) == Type::Timestamp && self.timestamps == Timestamps::Unzoned =>
            {
                Some("timestamps without a zone are taken as UTC; --time-zone specifies another".to_owned())
            }
            (Some((ty, modifier)), _) if !keeps_limit(ty, modifier) => Some(format!("{declared} loses its limit")),
            _ => None,
        };
        self.remarks.extend(outcome.map(|outcome| Remark::new("column type", &object, outcome)));
        if column.not_null && !self.is_required(place, column) {
            self.remark("constraint", format!("NOT NULL of {object}"), "left out: the references form a cycle");
        }
        if column.sequence.is_some() && self.start(place, column).is_none() {
            self.remark("default", &object, "left out: its sequence cannot be @autoIncrement");
        }
    }

    /// Applies a statement, or records a remark with the reason it failed.
    pub(super) fn attempt(&mut self, kind: &str, object: impl ToString, statement: &str) -> bool {
        self.apply(statement).map_err(|reason| self.remark(kind, object, format!("left out: {reason}"))).is_ok()
    }

    pub(super) fn apply(&mut self, statement: &str) -> Result<(), String> {
        let notices = edit(&mut self.draft, statement, self.checks_each)?;
        self.note(statement, notices);
        Ok(())
    }

    /// As [`Translator::apply`], for a foreign key that may be one by value.
    pub(super) fn apply_key(&mut self, statement: &str) -> Result<(), String> {
        let notices = self.draft.with_keys_by_value(|draft| edit(draft, statement, self.checks_each))?;
        self.note(statement, notices);
        Ok(())
    }

    fn note(&mut self, statement: &str, notices: Vec<String>) {
        for notice in notices {
            self.remark("declaration", excerpt(statement), notice);
        }
    }

    pub(super) fn remark(&mut self, kind: &str, object: impl ToString, outcome: impl Into<String>) {
        self.remarks.insert(Remark::new(kind, object, outcome));
    }

    pub(super) fn table(&self, place: usize) -> &'s Table {
        &self.source.tables[self.tables[place].0]
    }

    /// The position, in write order, of the table that a foreign key refers to.
    pub(super) fn target(&self, key: &ForeignKey) -> Option<usize> {
        let target = self.source.target(key)?;
        self.tables.iter().position(|(at, _)| *at == target)
    }
}

/// Applies a statement, and returns its notices. See [`Translator::checks_each`].
fn edit(draft: &mut Draft, statement: &str, is_checked: bool) -> Result<Vec<String>, String> {
    let parsed = parse(statement).map_err(reason)?;
    let [parsed] = parsed.as_slice() else { return Err("it is not one statement".to_owned()) };
    // An enum comes before the first collection, without which no SDL is valid.
    if is_checked && !statement.starts_with("CREATE TYPE") {
        let mut trial = draft.clone();
        trial.apply(parsed).and_then(|_| trial.finish()).map_err(reason)?;
    }
    Ok(draft.apply(parsed).map_err(reason)?.notices)
}

/// Whether a field can keep the length or the precision of a type: it cannot have a negative scale.
fn keeps_limit(ty: Type, modifier: i32) -> bool {
    let (digits, scale) = ((modifier - 4) >> 16, (modifier - 4) & 0xffff);
    modifier == NO_MODIFIER || ty.element().unwrap_or(ty) != Type::Numeric || scale <= digits
}

/// Always in quotes: the parser has keywords that PostgreSQL lacks.
pub(super) fn quote(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

pub(super) fn list(names: &[String]) -> String {
    Vec::from_iter(names.iter().map(|name| quote(name))).join(", ")
}
