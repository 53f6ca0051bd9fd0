//! Declares the source's tables as collections, using the SQL port's DDL, one constraint at a time.
//!
//! Invariant: every table is declared so that its rows fit. Anything omitted or changed for that gets a [`Remark`].

use super::excerpt;
use super::order::local_names;
use super::remark::Remark;
use super::source::{Column, ForeignKey, SourceSchema, Table};
use super::tokens::Name;
use crate::ddl::Draft;
use crate::tables::names::literal;
use std::collections::{BTreeMap, BTreeSet};
use vivarium_schema::Catalog;
use vivarium_sql_engine::{Error, NO_MODIFIER, SqlState, Type, parse};

/// The most digits of a `Decimal`.
const DIGITS_MAX: i32 = 28;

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
enum Detail {
    WithoutKey,
    WithoutLimits,
    All,
}

#[derive(Clone)]
struct Translator<'s> {
    source: &'s SourceSchema,
    timestamps: Timestamps,
    /// The tables in write order, with their destination names.
    tables: Vec<(usize, String)>,
    enums: BTreeMap<Name, String>,
    draft: Draft,
    remarks: BTreeSet<Remark>,
    /// Check the whole SDL after each statement. That is slow, and finds the one that has made it invalid.
    checks_each: bool,
}

/// Adds the source's tables to a schema that has none of them.
///
/// # Errors
/// A message, if a table cannot be declared at all.
pub fn translate(source: &SourceSchema, catalog: &Catalog, timestamps: Timestamps) -> Result<Translation, String> {
    let selected = || (0..source.tables.len()).filter(|at| source.is_selected(*at));
    let columns = || selected().flat_map(|at| &source.tables[at].columns);
    let used =
        BTreeSet::from_iter(source.tables.iter().flat_map(|table| &table.columns).flat_map(|column| &column.sequence));
    let unused = source.sequences.keys().filter(|name| !used.contains(name) && source.selection.includes(name));
    let unused = unused.map(|name| Remark::new("sequence", name, "left out: no column uses it"));
    let translator = Translator {
        source,
        timestamps,
        tables: source.named(),
        enums: local_names(columns().filter_map(|column| column.enum_name.as_ref())),
        draft: Draft::new(catalog).map_err(reason)?.linking(),
        remarks: source.remarks.iter().cloned().chain(unused).collect(),
        checks_each: false,
    };
    translator.clone().finish().or_else(|_| Translator { checks_each: true, ..translator }.finish())
}

fn reason(error: Error) -> String {
    error.detail.filter(|_| error.code == SqlState::INVALID_TABLE_DEFINITION).unwrap_or(error.message)
}

impl Translator<'_> {
    fn finish(mut self) -> Result<Translation, String> {
        self.declare()?;
        let sdl = self.draft.finish().map_err(reason)?.pop().map(|step| step.sdl).unwrap_or_default();
        let comments: String = self.remarks.iter().map(|remark| format!("# {remark}\n")).collect();
        let heading = if comments.is_empty() { "" } else { "\n# Not carried over from PostgreSQL as it was:\n" };
        Ok(Translation {
            sdl: format!("{}\n{heading}{comments}", sdl.trim_end()),
            remarks: Vec::from_iter(self.remarks),
        })
    }

    fn declare(&mut self) -> Result<(), String> {
        for (name, local) in self.enums.clone() {
            let labels = Vec::from_iter(self.source.enums[&name].iter().map(|label| literal(label))).join(", ");
            if !self.attempt("enum", &name, &format!("CREATE TYPE {} AS ENUM ({labels})", quote(&local))) {
                self.enums.remove(&name);
            }
        }
        // Foreign keys follow the table order, so a key that consists of references is complete before it is
        // referenced.
        let (links, records): (Vec<usize>, Vec<usize>) =
            (0..self.tables.len()).partition(|place| self.source.is_links(self.tables[*place].0));
        records.iter().try_for_each(|place| self.create(*place))?;
        records.iter().for_each(|place| self.constrain(*place));
        for place in links {
            let keys = self.table(place).foreign_keys.iter().filter_map(|key| self.foreign_key(place, key).ok());
            let statement = self.definition(place, Detail::All, &keys.collect::<Vec<_>>());
            if self.apply(&statement).is_err() {
                self.create(place)?;
                self.constrain(place);
            }
        }
        Ok(())
    }

    fn create(&mut self, place: usize) -> Result<(), String> {
        let table = self.table(place).clone();
        if self.tables[place].1 != table.name.name {
            self.remark("table name", &table.name, format!("becomes {}", self.tables[place].1));
        }
        table.columns.iter().for_each(|column| self.remark_column(place, column));
        let mut refusal = String::new();
        for (detail, lost) in
            [(Detail::All, ""), (Detail::WithoutLimits, "limits"), (Detail::WithoutKey, "limits and primary key")]
        {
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
            let identity = self
                .start(place, column)
                .map(|start| format!(" GENERATED BY DEFAULT AS IDENTITY (START WITH {start})"));
            format!(
                "{} {}{not_null}{}",
                quote(&column.name),
                self.sql_type(column, detail),
                identity.unwrap_or_default()
            )
        };
        let key = (detail > Detail::WithoutKey && !table.key.is_empty())
            .then(|| format!("PRIMARY KEY ({})", list(&table.key)));
        let elements = Vec::from_iter(table.stored().map(column).chain(key).chain(constraints.iter().cloned()));
        format!("CREATE TABLE {} ({})", quote(&self.tables[place].1), elements.join(", "))
    }

    fn constrain(&mut self, place: usize) {
        let (table, name) = (self.table(place).clone(), quote(&self.tables[place].1));
        // A unique reference is one to one, so indexes come before foreign keys.
        for index in &table.indexes {
            let columns = list(&index.columns);
            let statement = match index.is_unique {
                true => format!("ALTER TABLE {name} ADD UNIQUE ({columns})"),
                false => format!("CREATE INDEX ON {name} ({columns})"),
            };
            self.attempt("index", &index.name, &statement);
        }
        for key in &table.foreign_keys {
            let applied =
                self.foreign_key(place, key).and_then(|clause| self.apply(&format!("ALTER TABLE {name} ADD {clause}")));
            match applied {
                Err(reason) => self.remark("foreign key", &key.name, format!("its columns are plain values: {reason}")),
                Ok(()) if key.on_delete == "SET DEFAULT" => self.remark("foreign key", &key.name, "restricts deletes"),
                Ok(()) => {}
            }
        }
        for check in &table.checks {
            self.attempt(
                "check",
                format!("{} of {}", excerpt(check), table.name),
                &format!("ALTER TABLE {name} ADD CHECK {check}"),
            );
        }
        if let Some(comment) = &table.comment {
            self.attempt("comment", &table.name, &format!("COMMENT ON TABLE {name} IS {}", literal(comment)));
        }
        for column in table.stored() {
            let (object, quoted) = (format!("{}.{}", table.name, column.name), quote(&column.name));
            if let Some(default) = &column.default {
                self.attempt(
                    "default",
                    &object,
                    &format!("ALTER TABLE {name} ALTER COLUMN {quoted} SET DEFAULT {default}"),
                );
            }
            if let Some(comment) = &column.comment {
                self.attempt("comment", &object, &format!("COMMENT ON COLUMN {name}.{quoted} IS {}", literal(comment)));
            }
        }
    }

    /// The clause of a foreign key, or why it has none.
    fn foreign_key(&self, place: usize, key: &ForeignKey) -> Result<String, String> {
        let target = self.target(key).ok_or("it does not refer to the primary key of an imported table")?;
        if target >= place && key.columns.iter().any(|name| self.table(place).key.contains(name)) {
            return Err("it is part of the primary key, and of a reference cycle".to_owned());
        }
        let is_respelled = |(own, other): (&String, &String)| {
            let spellings = |place: usize, name: &str| self.table(place).column(name)?.spellings.as_ref();
            spellings(place, own).zip(spellings(target, other)).is_some_and(|(own, other)| !own.is_subset(other))
        };
        if key.columns.iter().zip(&key.target_columns).any(is_respelled) {
            return Err("it is citext, and differs from its key in case".to_owned());
        }
        let on_delete = if key.on_delete == "SET DEFAULT" { "RESTRICT" } else { key.on_delete };
        let (columns, target, target_columns) =
            (list(&key.columns), quote(&self.tables[target].1), list(&key.target_columns));
        Ok(format!("FOREIGN KEY ({columns}) REFERENCES {target} ({target_columns}) ON DELETE {on_delete}"))
    }

    /// One reference of a cycle is written after its record, so it cannot be required.
    fn is_required(&self, place: usize, column: &Column) -> bool {
        let table = self.table(place);
        let is_circular = |key: &ForeignKey| {
            key.columns.contains(&column.name) && self.target(key).is_some_and(|target| target >= place)
        };
        let is_relaxed =
            (column.has_json_null && column.misfit.is_none()) || table.foreign_keys.iter().any(is_circular);
        column.not_null && (!is_relaxed || table.key.contains(&column.name))
    }

    /// The start value of a column that uses a sequence. Larger imported keys advance it.
    fn start(&self, place: usize, column: &Column) -> Option<i32> {
        let next = (*self.source.sequences.get(column.sequence.as_ref()?)?)?;
        let is_reference = self.table(place).foreign_keys.iter().any(|key| key.columns.contains(&column.name));
        let is_integer = matches!(column.ty, Some((Type::Int2 | Type::Int4 | Type::Int8, _)));
        (is_integer && column.not_null && !is_reference).then(|| i32::try_from(next).unwrap_or(i32::MAX))
    }

    fn sql_type(&self, column: &Column, detail: Detail) -> String {
        let Some((ty, modifier)) = column.ty.filter(|_| column.misfit.is_none()) else { return "text".to_owned() };
        let brackets = if ty.element().is_some() { "[]" } else { "" };
        if let Some(name) = column.enum_name.as_ref().and_then(|name| self.enums.get(name)) {
            return format!("{}{brackets}", quote(name));
        }
        let element = match ty.element().unwrap_or(ty) {
            Type::Timestamp if self.timestamps == Timestamps::Zoned => Type::TimestampTz,
            Type::Bpchar => Type::Varchar,
            element => element,
        };
        let is_kept = detail == Detail::All && has_limit(ty, modifier) == Some(true);
        format!("{}{brackets}", element.with_modifier(if is_kept { modifier } else { NO_MODIFIER }))
    }

    fn remark_column(&mut self, place: usize, column: &Column) {
        let (object, declared) = (format!("{}.{}", self.table(place).name, column.name), &column.declared);
        if column.is_generated {
            return self.remark(
                "generated column",
                object,
                "left out: a dump lacks its values. Declare it with @computed",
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
                Some("timestamps without a zone are taken as UTC; --time-zone names another".to_owned())
            }
            (Some((ty, modifier)), _) if has_limit(ty, modifier) == Some(false) => {
                Some(format!("{declared} loses its limit"))
            }
            _ => column.has_json_null.then(|| "JSON's null becomes null".to_owned()),
        };
        self.remarks.extend(outcome.map(|outcome| Remark::new("column type", &object, outcome)));
        if column.not_null && !self.is_required(place, column) && !column.has_json_null {
            self.remark("constraint", format!("NOT NULL of {object}"), "left out: the references form a cycle");
        }
        if column.sequence.is_some() && self.start(place, column).is_none() {
            self.remark("default", &object, "left out: its sequence cannot be @autoIncrement");
        }
    }

    /// Applies a statement, or records a remark with the reason it failed.
    fn attempt(&mut self, kind: &str, object: impl ToString, statement: &str) -> bool {
        self.apply(statement).map_err(|reason| self.remark(kind, object, format!("left out: {reason}"))).is_ok()
    }

    fn apply(&mut self, statement: &str) -> Result<(), String> {
        let parsed = parse(statement).map_err(reason)?;
        let [parsed] = parsed.as_slice() else { return Err("it is not one statement".to_owned()) };
        // An enum comes before the first collection, without which no SDL is valid.
        if self.checks_each && !statement.starts_with("CREATE TYPE") {
            let mut trial = self.draft.clone();
            trial.apply(parsed).and_then(|_| trial.finish()).map_err(reason)?;
        }
        for notice in self.draft.apply(parsed).map_err(reason)?.notices {
            self.remark("declaration", excerpt(statement), notice);
        }
        Ok(())
    }

    fn remark(&mut self, kind: &str, object: impl ToString, outcome: impl Into<String>) {
        self.remarks.insert(Remark::new(kind, object, outcome));
    }

    fn table(&self, place: usize) -> &Table {
        &self.source.tables[self.tables[place].0]
    }

    /// The position, in write order, of the table that a foreign key refers to.
    fn target(&self, key: &ForeignKey) -> Option<usize> {
        let target = self.source.target(key)?;
        self.tables.iter().position(|(at, _)| *at == target)
    }
}

/// Whether a field can keep the length or the precision of a type; `None` if it has neither.
fn has_limit(ty: Type, modifier: i32) -> Option<bool> {
    let (digits, scale) = ((modifier - 4) >> 16, (modifier - 4) & 0xffff);
    match ty.element().unwrap_or(ty) {
        _ if modifier == NO_MODIFIER => None,
        Type::Numeric => Some(digits <= DIGITS_MAX && scale <= digits),
        Type::Varchar | Type::Bpchar => Some(ty.element().is_none()),
        _ => None,
    }
}

/// Always in quotes: the parser has keywords that PostgreSQL lacks.
fn quote(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

fn list(names: &[String]) -> String {
    Vec::from_iter(names.iter().map(|name| quote(name))).join(", ")
}
