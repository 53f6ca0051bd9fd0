//! Adds, drops and renames constraints of every kind, and keeps them in step with their tables and columns.
//!
//! Invariant: a constraint or an index keeps its name until a statement renames it.

use super::Dropping;
use super::index::{NewIndex, column_names};
use super::schema::{Entry, Schema, check_name, list, texts};
use crate::tables::deparse::with_column_renamed;
use crate::tables::{Deferral, IndexKind, names};
use sqlparser::ast::{
    self, ColumnDef, ColumnOption, ColumnOptionDef, ConstraintCharacteristics, DeferrableInitial, Ident,
    TableConstraint,
};
use vivarium_schema::Input;
use vivarium_schema::sdl::outline::Directive;
use vivarium_sql_engine::{Error, Result, SqlState, identifier};

impl Schema {
    /// Keys come before foreign keys, which may refer to them, and those before what needs to know the fields.
    pub(super) fn add_constraints(
        &mut self,
        table: &str,
        columns: &[ColumnDef],
        constraints: &[TableConstraint],
    ) -> Result<()> {
        let options = || columns.iter().flat_map(|column| column.options.iter().map(move |it| (&column.name, it)));
        let mut all = Vec::from_iter(options().filter_map(|(column, option)| of_column(column, option)));
        all.extend_from_slice(constraints);
        all.sort_by_key(rank);
        let all = without_repeated_keys(all);
        let (first, last) = all.split_at(all.partition_point(|each| rank(each) < LAST_RANK));
        first.iter().try_for_each(|constraint| self.add_constraint(table, constraint))?;
        for (column, option) in options() {
            if let ColumnOption::Generated { generation_expr: Some(expr), .. } = &option.option {
                self.compute(table, &identifier(column), expr)?;
            }
        }
        last.iter().try_for_each(|constraint| self.add_constraint(table, constraint))
    }

    pub(super) fn add_constraint(&mut self, table: &str, constraint: &TableConstraint) -> Result<()> {
        self.records(table)?;
        let name = |name: &Option<Ident>| name.as_ref().map(identifier);
        match constraint {
            TableConstraint::PrimaryKey(key) => {
                let index = NewIndex::key(IndexKind::Primary, name(&key.name), deferral(key.characteristics.as_ref())?);
                self.add_index(table, NewIndex { elements: &key.columns, include: &key.include, ..index })
            }
            TableConstraint::Unique(key) if key.nulls_distinct != ast::NullsDistinctOption::NotDistinct => {
                let name = name(&key.name).or_else(|| name(&key.index_name));
                let index = NewIndex::key(IndexKind::Unique, name, deferral(key.characteristics.as_ref())?);
                self.add_index(table, NewIndex { elements: &key.columns, include: &key.include, ..index })?;
                if key.index_name.is_some() || key.index_type_display != ast::KeyOrIndexDisplay::None {
                    self.leave_last_key_unstated(table);
                }
                Ok(())
            }
            TableConstraint::Unique(_) => Err(Error::unsupported("NULLS NOT DISTINCT")),
            TableConstraint::PrimaryKeyUsingIndex(key) => self.adopt_index(table, key, IndexKind::Primary),
            TableConstraint::UniqueUsingIndex(key) => self.adopt_index(table, key, IndexKind::Unique),
            TableConstraint::Index(index) => {
                // MySQL's names of indexes are unique only within their table.
                let name = name(&index.name).filter(|name| !self.has_relation(&beside(table, name)));
                self.add_index(table, NewIndex { elements: &index.columns, ..NewIndex::plain(name) })
            }
            TableConstraint::ForeignKey(key) => self.add_foreign_key(table, key),
            TableConstraint::Check(check) if check.no_inherit || check.enforced.is_some() => {
                Err(Error::unsupported("this option of a check"))
            }
            TableConstraint::Check(check) => self.add_new_check(table, &check.expr, name(&check.name)),
            TableConstraint::Exclude(_) => Err(Error::unsupported("an exclusion constraint")),
            TableConstraint::FulltextOrSpatial(_) => Err(Error::unsupported("this kind of constraint")),
        }
    }

    pub(super) fn drop_constraint(&mut self, table: &str, name: &str, options: Dropping) -> Result<()> {
        let entry = self.records(table)?;
        if entry.foreign_keys.iter().any(|key| key.name == name) {
            return self.drop_foreign_key(table, name);
        }
        if entry.index(name).is_some_and(|index| index.is_constraint) {
            return self.drop_index(table, name, options);
        }
        if entry.checks.iter().any(|check| check.name == name) {
            self.drop_check(table, name);
            return Ok(());
        }
        let message = format!("constraint \"{name}\" of relation \"{table}\" does not exist");
        if options.if_exists {
            self.notices.push(message + ", skipping");
            return Ok(());
        }
        let names = Vec::from_iter(constraint_names(entry)).join(", ");
        Err(Error::new(SqlState::UNDEFINED_OBJECT, message)
            .with_hint(format!("It has: {}.", if names.is_empty() { "none" } else { &names })))
    }

    pub(super) fn rename_constraint(&mut self, table: &str, old: &str, new: &str) -> Result<()> {
        let entry = self.records(table)?;
        self.find_constraint(table, old)?;
        if entry.index(old).is_some_and(|index| index.is_constraint) {
            return self.rename_own_index(table, old, new);
        }
        self.refuse_constraint(table, new)?;
        let is_check = entry.checks.iter().any(|check| check.name == old);
        self.move_comment(table, old, new);
        if is_check {
            self.name_check(table, old, new);
            return Ok(());
        }
        self.name_foreign_key(table, old, new)
    }

    /// Fails unless a table has a constraint of the name.
    pub(super) fn find_constraint(&self, table: &str, name: &str) -> Result<()> {
        if constraint_names(self.table(table)?).any(|each| each == name) {
            return Ok(());
        }
        Err(Error::new(
            SqlState::UNDEFINED_OBJECT,
            format!("constraint \"{name}\" for table \"{table}\" does not exist"),
        ))
    }

    /// Spells out the names that follow from those of a table, or of one of its columns, before that changes.
    pub(super) fn pin_constraint_names(&mut self, table: &str, column: Option<&str>) {
        let entry = self.tables[table].clone();
        let follows = |columns: &[String]| {
            entry.links.is_none() && column.is_none_or(|column| columns.iter().any(|each| each == column))
        };
        for index in entry.indexes.iter().filter(|it| follows(&it.columns)) {
            if column.is_none() || index.kind != IndexKind::Primary {
                self.pin_index(table, index);
            }
        }
        for check in entry.checks.iter().filter(|check| follows(&check.columns)) {
            self.name_check(table, &check.name, &check.name);
        }
        for key in entry.foreign_keys.iter().filter(|key| follows(&key.columns)) {
            // A reference inside an embedded value has no directive of its own.
            let _ = self.name_foreign_key(table, &key.name, &key.name);
        }
    }

    /// Renames a column in the SQL that directives hold.
    pub(super) fn rename_in_expressions(&mut self, table: &str, old: &str, new: &str) {
        let rename = |directive: &mut Directive| {
            let generated = (directive.name == "computed").then_some("sql");
            for argument in ["condition", "predicate"].into_iter().chain(generated) {
                let renamed =
                    texts(directive.argument(argument)).pop().and_then(|it| with_column_renamed(&it, old, new));
                renamed.into_iter().for_each(|text| directive.set(argument, Some(Input::String(text))));
            }
            let expression = |text: String| with_column_renamed(&text, old, new).unwrap_or(text);
            let expressions = Vec::from_iter(texts(directive.argument("expressions")).into_iter().map(expression));
            let included = texts(directive.argument("include")).into_iter();
            let included = Vec::from_iter(included.map(|name| if name == old { new.to_owned() } else { name }));
            for (argument, values) in [("expressions", expressions), ("include", included)] {
                if texts(directive.argument(argument)) != values {
                    directive.set(argument, Some(list(&values)));
                }
            }
        };
        let item = self.item(table);
        item.directives.iter_mut().chain(item.members.iter_mut().flat_map(|it| &mut it.directives)).for_each(rename);
        let included = self.entry(table).indexes.iter_mut().flat_map(|index| &mut index.include);
        included.filter(|name| name.as_str() == old).for_each(|name| new.clone_into(name));
    }

    pub(super) fn refuse_constraint(&self, table: &str, name: &str) -> Result<()> {
        if constraint_names(&self.tables[table]).any(|each| each == name) {
            return Err(Error::new(
                SqlState::DUPLICATE_OBJECT,
                format!("constraint \"{name}\" for relation \"{table}\" already exists"),
            ));
        }
        check_name(name)
    }

    /// The name that PostgreSQL chooses for a foreign key or a check.
    pub(super) fn constraint_name(&self, table: &str, columns: &[String], label: &str) -> String {
        names::choose(table, columns, label, |name| self.has_constraint(table, name))
    }

    /// Whether a table in the schema of this one has a constraint of the name.
    pub(super) fn has_constraint(&self, table: &str, name: &str) -> bool {
        let mut near = self.tables.iter().filter(|(other, _)| names::split(other).0 == names::split(table).0);
        near.any(|(_, entry)| constraint_names(entry).any(|each| each == name))
    }

    /// Removes the hidden computed fields among `fields`, which only serve a constraint.
    pub(super) fn remove_formulas(&mut self, table: &str, fields: &[String]) {
        let type_name = self.tables[table].type_name.clone();
        for field in fields {
            let item = self.item(table);
            let member = item.members.iter().find(|member| member.name == *field);
            let is_formula = member.is_some_and(|it| it.directive("hidden").and(it.directive("computed")).is_some());
            if is_formula {
                self.remove_member(&type_name, field);
            }
        }
    }
}

/// The key of an index's name: it is in the schema of its table.
pub(super) fn beside(table: &str, name: &str) -> String {
    names::key(names::split(table).0, name)
}

pub(super) fn deferral(given: Option<&ConstraintCharacteristics>) -> Result<Deferral> {
    let Some(given) = given else { return Ok(Deferral::Never) };
    match (given.deferrable, given.initially) {
        _ if given.enforced.is_some() => Err(Error::unsupported("ENFORCED")),
        (Some(false), Some(DeferrableInitial::Deferred)) => {
            Err(Error::syntax("constraint declared INITIALLY DEFERRED must be DEFERRABLE"))
        }
        (_, Some(DeferrableInitial::Deferred)) => Ok(Deferral::Deferred),
        (Some(true), _) => Ok(Deferral::Immediate),
        _ => Ok(Deferral::Never),
    }
}

/// `deferrable` of a directive.
pub(super) fn deferral_argument(deferral: Deferral) -> Option<Input> {
    match deferral {
        Deferral::Never => None,
        Deferral::Immediate => Some(Input::Enum("IMMEDIATE".to_owned())),
        Deferral::Deferred => Some(Input::Enum("DEFERRED".to_owned())),
    }
}

pub(super) fn constraint_names(entry: &Entry) -> impl Iterator<Item = &str> {
    let keys = entry.indexes.iter().filter(|index| index.is_constraint).map(|index| &*index.name);
    keys.chain(entry.foreign_keys.iter().map(|key| &*key.name)).chain(entry.checks.iter().map(|check| &*check.name))
}

const LAST_RANK: u8 = 3;

fn rank(constraint: &TableConstraint) -> u8 {
    match constraint {
        TableConstraint::PrimaryKey(_) => 0,
        TableConstraint::Unique(_) => 1,
        TableConstraint::ForeignKey(_) => 2,
        _ => LAST_RANK,
    }
}

/// A column's constraint as one of its table.
fn of_column(column: &Ident, option: &ColumnOptionDef) -> Option<TableConstraint> {
    let (name, columns) = (option.name.clone(), vec![ast::IndexColumn::from(column.clone())]);
    Some(match option.option.clone() {
        ColumnOption::PrimaryKey(key) => {
            TableConstraint::PrimaryKey(ast::PrimaryKeyConstraint { name, columns, ..key })
        }
        ColumnOption::Unique(key) => TableConstraint::Unique(ast::UniqueConstraint { name, columns, ..key }),
        ColumnOption::ForeignKey(key) => {
            TableConstraint::ForeignKey(ast::ForeignKeyConstraint { name, columns: vec![column.clone()], ..key })
        }
        ColumnOption::Check(check) => TableConstraint::Check(ast::CheckConstraint { name, ..check }),
        _ => return None,
    })
}

/// Within one definition PostgreSQL drops a unique key that repeats an earlier key, which inherits its name.
fn without_repeated_keys(constraints: Vec<TableConstraint>) -> Vec<TableConstraint> {
    let shape = |constraint: &TableConstraint| {
        let (columns, include, characteristics) = match constraint {
            TableConstraint::PrimaryKey(key) => (&key.columns, &key.include, &key.characteristics),
            TableConstraint::Unique(key) if key.nulls_distinct != ast::NullsDistinctOption::NotDistinct => {
                (&key.columns, &key.include, &key.characteristics)
            }
            _ => return None,
        };
        Some((column_names(columns).ok()?, include.clone(), deferral(characteristics.as_ref()).ok()?))
    };
    let mut kept: Vec<TableConstraint> = Vec::new();
    for constraint in constraints {
        let own = shape(&constraint);
        let earlier = kept.iter().position(|earlier| own.is_some() && shape(earlier) == own);
        let (Some(at), TableConstraint::Unique(repeated)) = (earlier, &constraint) else {
            kept.push(constraint);
            continue;
        };
        if let TableConstraint::PrimaryKey(ast::PrimaryKeyConstraint { name: name @ None, .. })
        | TableConstraint::Unique(ast::UniqueConstraint { name: name @ None, .. }) = &mut kept[at]
        {
            name.clone_from(&repeated.name);
        }
    }
    kept
}
