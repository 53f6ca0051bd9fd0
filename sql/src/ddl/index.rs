//! Primary keys, unique constraints and indexes: `@table(key:)`, `@unique` and `@index`, one directive for each.

use super::Dropping;
use super::constraint::{beside, deferral, deferral_argument};
use super::index_method::{UNORDERED, gives_way, is_of_vectors, parameters};
use super::namespace::own_name;
use super::schema::{IndexEntry, ReferenceEntry, Schema, has_dependents, list, one_or_list, texts};
use crate::tables::deparse::source_of;
use crate::tables::{Deferral, IndexKind, names};
use sqlparser::ast::{self, Expr, Ident, IndexColumn, IndexType, ObjectName};
use vivarium_schema::Input;
use vivarium_schema::sdl::outline::Directive;
use vivarium_sql_engine::{Error, Result, SqlState, Type, identifier};

/// The SDL's limits.
pub(super) const ELEMENTS_MAX: usize = 8;
const INDEXES_MAX: usize = 64;

/// A key or an index, as a statement declares it.
pub(super) struct NewIndex<'a> {
    pub(super) name: Option<String>,
    /// Never `UniquePartial`, which follows from the rest.
    pub(super) kind: IndexKind,
    pub(super) is_constraint: bool,
    pub(super) deferral: Deferral,
    /// `None` is `btree`.
    pub(super) method: Option<&'static str>,
    pub(super) elements: &'a [IndexColumn],
    pub(super) include: &'a [Ident],
    pub(super) predicate: Option<&'a Expr>,
    /// Its `WITH`, of which only that of an index of vectors is kept.
    pub(super) with: &'a [Expr],
}

impl NewIndex<'_> {
    /// An index without elements.
    pub(super) fn plain(name: Option<String>) -> Self {
        let (kind, deferral) = (IndexKind::Plain, Deferral::Never);
        NewIndex {
            name,
            kind,
            is_constraint: false,
            deferral,
            method: None,
            elements: &[],
            include: &[],
            predicate: None,
            with: &[],
        }
    }

    /// A constraint without elements.
    pub(super) fn key(kind: IndexKind, name: Option<String>, deferral: Deferral) -> Self {
        NewIndex { kind, is_constraint: true, deferral, ..NewIndex::plain(name) }
    }
}

impl Schema {
    pub(super) fn create_index(&mut self, create: &ast::CreateIndex) -> Result<()> {
        let table = self.relation_key(&create.table_name)?;
        let name = create.name.as_ref().map(own_name).transpose()?;
        let exists = |key: &str| self.has_relation(key) || self.find_index(key).is_ok();
        let is_link_table = self.table(&table)?.links.is_some();
        if let Some(name) = name.as_ref().filter(|name| create.if_not_exists && exists(&beside(&table, name))) {
            self.notices.push(format!("relation \"{name}\" already exists, skipping"));
            return Ok(());
        }
        if create.nulls_distinct == Some(false) {
            return Err(Error::unsupported("NULLS NOT DISTINCT"));
        }
        if !is_link_table && self.create_spatial_index(&table, name.as_deref(), create)? {
            return Ok(());
        }
        let method = method(create)?;
        if is_link_table && !create.unique {
            self.notices.push(format!("\"{table}\" is a many-to-many relation, and indexed from both ends already"));
            return Ok(());
        }
        if create.unique {
            self.note_refusable(&table);
        }
        let kind = if create.unique { IndexKind::Unique } else { IndexKind::Plain };
        let (elements, include, predicate) = (&create.columns[..], &create.include[..], create.predicate.as_ref());
        let with = &create.with[..];
        self.add_index(&table, NewIndex { kind, method, elements, include, predicate, with, ..NewIndex::plain(name) })
    }

    pub(super) fn add_index(&mut self, table: &str, new: NewIndex<'_>) -> Result<()> {
        let entry = self.records(table)?;
        if new.kind == IndexKind::Primary && entry.primary_key().is_some() {
            let message = format!("multiple primary keys for table \"{table}\" are not allowed");
            return Err(Error::new(SqlState::INVALID_TABLE_DEFINITION, message));
        }
        if entry.indexes.len() >= INDEXES_MAX {
            let message = format!("a table has at most {INDEXES_MAX} indexes");
            return Err(Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
        }
        let include = Vec::from_iter(new.include.iter().map(identifier));
        include.iter().try_for_each(|column| self.column(table, column).map(drop))?;
        let parts = self.index_parts(table, &new)?;
        let name = self.index_name(table, &new, &[&parts.labels[..], &include[..]].concat())?;
        let is_stored = new.method.is_none_or(|method| !UNORDERED.contains(&method));
        let with = new.method.filter(|it| is_of_vectors(it)).map(|it| parameters(it, new.with)).transpose()?;
        if with.is_none() && !new.with.is_empty() {
            self.notices.push(format!("WITH is ignored for index \"{name}\": only hnsw and ivfflat keep parameters"));
        }
        let paths = if is_stored { self.stored_paths(table, &name, &parts, new.kind)? } else { Vec::new() };
        let is_key = new.kind <= IndexKind::Unique && parts.is_over_columns();
        let kind = if is_key || new.kind == IndexKind::Plain { new.kind } else { IndexKind::UniquePartial };
        let index =
            IndexEntry { name, columns: parts.columns.clone(), kind, is_constraint: new.is_constraint, include };

        let mut directive = Directive::new(if kind == IndexKind::Plain { "index" } else { "unique" });
        let is_spelled = !is_stored || !parts.is_over_columns() || !self.is_stored_whole(table, &index);
        let is_of_field = matches!(&paths[..], [only] if !only.contains('.')) && !is_spelled;
        directive.set("fields", (!is_of_field && !paths.is_empty()).then(|| list(&paths)));
        self.name_new_index(table, &index, &paths, is_spelled, &mut directive);
        let constraint = match kind {
            IndexKind::Primary => self.has_twin(table, &index).then_some("PRIMARY"),
            IndexKind::Plain => None,
            _ => Some(if new.is_constraint { "UNIQUE" } else { "NONE" }),
        };
        let has_options = parts.options.iter().any(|options| !options.is_empty());
        directive.set("constraint", constraint.map(|name| Input::Enum(name.to_owned())));
        directive.set("deferrable", deferral_argument(new.deferral));
        directive.set("using", new.method.map(|method| Input::String(method.to_owned())));
        directive.set("expressions", is_spelled.then(|| list(&parts.sources())));
        directive.set("options", has_options.then(|| one_or_list(&parts.options)));
        directive.set("include", (!index.include.is_empty()).then(|| list(&index.include)));
        directive.set("predicate", parts.predicate.as_ref().map(|expr| Input::String(source_of(expr))));
        directive.set("parameters", with.filter(|all| !all.is_empty()).map(|all| list(&all)));
        self.add_servants(table, &directive);
        if kind == IndexKind::Primary {
            self.refuse_other_key(table)?;
            index.columns.iter().try_for_each(|column| self.require(table, column))?;
            self.item(table).set_argument("table", "key", Some(one_or_list(&paths)));
        }
        if is_of_field { self.member(table, &paths[0]) } else { self.item(table) }.directives.push(directive);
        self.entry(table).indexes.push(index);
        Ok(())
    }

    /// `USING INDEX`: a unique index becomes a constraint.
    pub(super) fn adopt_index(&mut self, table: &str, key: &ast::ConstraintUsingIndex, kind: IndexKind) -> Result<()> {
        let (owner, old) = self.find_index(&beside(table, &identifier(&key.index_name)))?;
        let index = self.tables[&owner].index(&old).expect("the index was looked up").clone();
        if owner != table || index.is_constraint {
            let message = format!("index \"{old}\" is of another table, or already associated with a constraint");
            return Err(Error::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message));
        }
        let is_sorted =
            self.index_directive(table, &index).is_some_and(|(all, at)| all[at].argument("options").is_some());
        if index.kind != IndexKind::Unique || is_sorted {
            let message = format!("\"{old}\" is not a unique index over whole columns in their default order");
            return Err(Error::new(SqlState::WRONG_OBJECT_TYPE, message));
        }
        self.remove_index(table, &old);
        let name = key.name.as_ref().map_or(old, identifier);
        let quoted = |names: &[String]| Vec::from_iter(names.iter().map(|name| Ident::with_quote('"', name)));
        let elements = Vec::from_iter(quoted(&index.columns).into_iter().map(IndexColumn::from));
        let new = NewIndex::key(kind, Some(name), deferral(key.characteristics.as_ref())?);
        self.add_index(table, NewIndex { elements: &elements, include: &quoted(&index.include), ..new })
    }

    pub(super) fn drop_indexes(&mut self, names: &[ObjectName], options: Dropping) -> Result<()> {
        for name in names {
            match self.find_index(&self.relation_key(name)?) {
                Ok((table, name)) => {
                    self.refuse_constraint_index(&table, &name)?;
                    self.drop_index(&table, &name, options)?;
                }
                Err(error) if options.if_exists => self.notices.push(error.message + ", skipping"),
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// MySQL's `DROP INDEX ... ON table`, which drops a unique constraint too.
    pub(super) fn drop_indexes_on(
        &mut self,
        table: &ObjectName,
        names: &[ObjectName],
        options: Dropping,
    ) -> Result<()> {
        let table = self.relation_key(table)?;
        self.table(&table)?;
        for name in names {
            let name = own_name(name)?;
            match self.find_index(&beside(&table, &name)).ok().filter(|(owner, _)| *owner == table) {
                Some((_, name)) => self.drop_index(&table, &name, options)?,
                None if options.if_exists => self.notices.push(format!("index \"{name}\" does not exist, skipping")),
                None => {
                    let message = format!("index \"{name}\" of relation \"{table}\" does not exist");
                    return Err(Error::new(SqlState::UNDEFINED_OBJECT, message));
                }
            }
        }
        Ok(())
    }

    /// Lets the key that was just added be dropped as a constraint or as an index: MySQL's `UNIQUE KEY` is both.
    pub(super) fn leave_last_key_unstated(&mut self, table: &str) {
        let index = self.tables[table].indexes.last().expect("a key was added").clone();
        if let Some((directives, at)) = self.index_directive(table, &index) {
            directives[at].set("constraint", None);
        }
    }

    /// Drops an index or a key that is known to exist.
    pub(super) fn drop_index(&mut self, table: &str, name: &str, options: Dropping) -> Result<()> {
        let index = self.records(table)?.index(name).expect("the index was looked up").clone();
        if index.kind == IndexKind::Primary && self.column(table, &index.columns[0])?.path.is_empty() {
            return Err(has_dependents(&format!("index {name}"), &format!("the id of table {table}")));
        }
        let dependents = self.dependents(table, |_, index| index.is_some_and(|index| index.name == name));
        self.drop_dependents(&format!("index {name}"), &dependents, options)?;
        if self.index_directive(table, &index).is_none() {
            return Err(Error::unsupported(format_args!("dropping {name}"))
                .with_detail("The SDL does not declare it: it belongs to a one-to-one relation, or to @ttl."));
        }
        self.remove_index(table, name);
        Ok(())
    }

    /// Some foreign keys to a table, each with its own table. `test` also gets the first key over the columns that one
    /// refers to, on which it depends.
    pub(super) fn dependents(
        &self,
        table: &str,
        test: impl Fn(&ReferenceEntry, Option<&IndexEntry>) -> bool,
    ) -> Vec<(String, ReferenceEntry)> {
        let index_over = |columns: &[String]| self.tables[table].indexes.iter().find(|it| it.is_key_over(columns));
        let found = self.references_to(table).filter(|(_, key)| test(key, index_over(&key.target_columns)));
        found.map(|(from, key)| (from.clone(), key.clone())).collect()
    }

    /// Drops the foreign keys that depend on `what`, which takes `CASCADE`.
    pub(super) fn drop_dependents(
        &mut self,
        what: &str,
        keys: &[(String, ReferenceEntry)],
        options: Dropping,
    ) -> Result<()> {
        for (from, key) in keys {
            let dependent = format!("constraint {} on table {from}", key.name);
            if !options.cascade {
                return Err(has_dependents(what, &dependent));
            }
            self.notices.push(format!("drop cascades to {dependent}"));
            self.drop_foreign_key(from, &key.name)?;
        }
        Ok(())
    }

    pub(super) fn rename_index(&mut self, old: &ObjectName, new: &ObjectName) -> Result<()> {
        let missing = |error: Error| Error { code: SqlState::UNDEFINED_TABLE, ..error };
        let (table, old) = self.find_index(&self.relation_key(old)?).map_err(missing)?;
        self.rename_own_index(&table, &old, &own_name(new)?)
    }

    pub(super) fn rename_index_if_exists(&mut self, old: &ObjectName, new: &ObjectName) -> Result<()> {
        let key = self.relation_key(old)?;
        if self.has_relation(&key) || self.find_index(&key).is_ok() {
            return self.rename_index(old, new);
        }
        self.notices.push(format!("relation \"{key}\" does not exist, skipping"));
        Ok(())
    }

    /// Renames an index that is known to exist, and its constraint.
    pub(super) fn rename_own_index(&mut self, table: &str, old: &str, new: &str) -> Result<()> {
        let index = self.records(table)?.index(old).expect("the index was looked up").clone();
        self.refuse_taken(&beside(table, new))?;
        if index.is_constraint {
            self.refuse_constraint(table, new)?;
        }
        let (directives, at) =
            self.index_directive(table, &index).ok_or_else(|| Error::unsupported("renaming this index"))?;
        directives[at].set("name", None);
        directives[at].set("sql", Some(Input::String(new.to_owned())));
        let renamed = self.entry(table).indexes.iter_mut().filter(|index| index.name == old);
        renamed.for_each(|index| new.clone_into(&mut index.name));
        if index.is_constraint {
            self.move_comment(table, old, new);
        }
        Ok(())
    }

    /// Spells out the name of an index, if it is derived.
    pub(super) fn pin_index(&mut self, table: &str, index: &IndexEntry) {
        let (name, needs_sql) = (Input::String(index.name.clone()), self.is_float_key(table, index));
        if let Some((directives, at)) = self.index_directive(table, index)
            && (needs_sql || directives[at].argument("name") != Some(&name))
        {
            directives[at].set("sql", Some(name));
        }
    }

    /// Removes an index that is known to exist, whatever depends on it.
    pub(super) fn remove_index(&mut self, table: &str, name: &str) {
        let indexes = &mut self.entry(table).indexes;
        let index =
            indexes.remove(indexes.iter().position(|index| index.name == name).expect("the index was looked up"));
        let removed = self.index_directive(table, &index).map(|(directives, at)| directives.remove(at));
        removed.iter().for_each(|removed| self.remove_servants(table, removed));
        if let Some(removed) = removed.filter(|_| index.kind == IndexKind::UniquePartial) {
            self.remove_formulas(table, &texts(removed.argument("fields")));
        }
        if index.kind == IndexKind::Primary {
            self.item(table).set_argument("table", "key", Some(list(&[])));
        }
    }

    /// Removes what the text indexes of a table, which SQL does not list, say about a field that is dropped.
    pub(super) fn forget_in_text_indexes(&mut self, table: &str, field: &str) {
        let names_field = |path: &String| path.split('.').next() == Some(field);
        let item = self.item(table);
        item.directives.retain(|it| !is_unlisted(it) || !texts(it.argument("fields")).iter().any(names_field));
        let directives = item.members.iter_mut().flat_map(|member| &mut member.directives);
        for search in directives.filter(|it| it.name == "search" && texts(it.argument("per")) == [field]) {
            search.set("per", None);
        }
    }

    /// Where an index is declared: by its name in SQL, or else by its fields.
    pub(super) fn index_directive(&mut self, table: &str, index: &IndexEntry) -> Option<(&mut Vec<Directive>, usize)> {
        // The SDL may list a primary key's fields in another order than its `@unique`.
        let sorted = |mut paths: Vec<String>| {
            if index.kind == IndexKind::Primary {
                paths.sort();
            }
            paths
        };
        let paths = self.index_paths(table, &index.columns, index.kind).ok().map(sorted);
        let kind = if index.kind == IndexKind::Plain { "index" } else { "unique" };
        let item = self.item(table);
        let of_type = item.directives.iter().enumerate().map(|(at, it)| (None, at, it, texts(it.argument("fields"))));
        let of_members = item.members.iter().enumerate().flat_map(|(place, member)| {
            member.directives.iter().enumerate().map(move |(at, it)| (Some(place), at, it, vec![member.name.clone()]))
        });
        let matching = of_type
            .chain(of_members)
            .filter(|(_, _, it, _)| it.name == kind && !is_unlisted(it))
            .filter_map(|(place, at, it, fields)| {
                let name = texts(it.argument("sql")).pop();
                let fits = name.as_ref().map_or_else(|| Some(sorted(fields)) == paths, |name| *name == index.name);
                fits.then_some((name.is_none(), place, at))
            });
        let (_, place, at) = matching.min()?;
        Some((if let Some(place) = place { &mut item.members[place].directives } else { &mut item.directives }, at))
    }

    /// The dotted paths of the columns' fields.
    pub(super) fn index_paths(&self, table: &str, columns: &[String], kind: IndexKind) -> Result<Vec<String>> {
        let mut paths: Vec<String> = Vec::new();
        let mut lists = 0;
        for (at, column) in columns.iter().enumerate() {
            let slot = self.column(table, column)?;
            if slot.path.is_empty() {
                return Err(Error::unsupported("another key over the id").with_detail("The id is unique by itself."));
            }
            if columns[..at].contains(column) {
                let message = format!("column \"{column}\" appears twice in the index");
                return Err(Error::new(SqlState::DUPLICATE_COLUMN, message));
            }
            let (ty, is_unique) = (slot.sql.ty, kind != IndexKind::Plain);
            lists += usize::from(ty.element().is_some());
            if matches!(ty.element().unwrap_or(ty), Type::Json | Type::Jsonb)
                || ty.is_spatial()
                || lists > usize::from(!is_unique)
            {
                let what = if is_unique { "a unique key" } else { "this index" };
                return Err(Error::unsupported(format_args!("{what} over column \"{column}\" of type {ty}")));
            }
            let key = self.tables[table].foreign_key(column).map(|key| &key.columns[..]);
            if key.is_some_and(|key| !columns.windows(key.len()).any(|window| window == key)) {
                return Err(Error::unsupported("a key over a part of a foreign key"));
            }
            paths.push(slot.path.join("."));
        }
        paths.dedup();
        if paths.len() > ELEMENTS_MAX {
            return Err(Error::new(SqlState::TOO_MANY_COLUMNS, format!("a key has at most {ELEMENTS_MAX} columns")));
        }
        Ok(paths)
    }

    /// Checks the indexes over a column that has got another type.
    pub(super) fn refit_indexes(&mut self, table: &str, column: &str) -> Result<()> {
        let indexes = self.tables[table].indexes.clone();
        for index in indexes.iter().filter(|index| index.columns.iter().any(|each| each == column)) {
            match self.index_directive(table, index).map(|(directives, at)| directives[at].clone()) {
                Some(directive) if directive.argument("expressions").is_some() => {
                    let Err(error) = self.refit_expressions(table, &directive) else { continue };
                    if !gives_way(&directive, self.column(table, column)?.sql.ty) {
                        return Err(error);
                    }
                    self.notices.push(format!("dropping index \"{}\": {}", index.name, error.message));
                    self.remove_index(table, &index.name);
                }
                _ => drop(self.index_paths(table, &index.columns, index.kind)?),
            }
            if self.is_float_key(table, index) {
                self.pin_index(table, index);
            }
        }
        Ok(())
    }

    fn is_stored_whole(&self, table: &str, index: &IndexEntry) -> bool {
        self.index_paths(table, &index.columns, index.kind).is_ok()
    }

    /// The SDL takes such a key only with a name in SQL.
    fn is_float_key(&self, table: &str, index: &IndexEntry) -> bool {
        let is_float =
            |it: &String| self.column(table, it).is_ok_and(|it| matches!(it.sql.ty, Type::Float4 | Type::Float8));
        index.kind != IndexKind::Plain && index.columns.iter().any(is_float)
    }

    /// Whether another index reads the same columns, in any order.
    fn has_twin(&self, table: &str, index: &IndexEntry) -> bool {
        let is_twin = |other: &IndexEntry| index.columns.iter().all(|column| other.columns.contains(column));
        self.tables[table].indexes.iter().any(|other| other.columns.len() == index.columns.len() && is_twin(other))
    }

    /// The given name if it is free, or the one that PostgreSQL chooses.
    fn index_name(&self, table: &str, new: &NewIndex<'_>, labels: &[String]) -> Result<String> {
        if let Some(name) = &new.name {
            self.refuse_taken(&beside(table, name))?;
            if new.is_constraint {
                self.refuse_constraint(table, name)?;
            }
            return Ok(name.clone());
        }
        let is_taken = |name: &str| {
            self.has_relation(&beside(table, name)) || new.is_constraint && self.has_constraint(table, name)
        };
        Ok(match new.kind {
            IndexKind::Primary => names::choose(table, &[], "pkey", is_taken),
            _ => names::choose(table, labels, if new.is_constraint { "key" } else { "idx" }, is_taken),
        })
    }

    /// Writes a name that is not the derived one: as the name of the stored index where it can be that.
    fn name_new_index(&self, table: &str, index: &IndexEntry, paths: &[String], is_spelled: bool, to: &mut Directive) {
        let (entry, name) = (&self.tables[table], &index.name);
        let item = self.definition(&entry.type_name).expect("names are in sync with the SDL");
        let is_field = |part: &str| item.members.iter().any(|member| member.name == part);
        let is_of_reference =
            index.kind == IndexKind::Plain && paths.len() == 1 && entry.foreign_key(&index.columns[0]).is_some();
        let needs_sql = is_spelled || is_of_reference || self.has_twin(table, index) || self.is_float_key(table, index);
        if !needs_sql && *name == names::index(table, index.columns.iter().map(String::as_str), index.kind) {
            return;
        }
        // The derived names of stored indexes are made of fields.
        let is_free =
            *name == reduced(name) && !name.split('_').all(is_field) && *name != paths.join("_").replace('.', "_");
        to.set(if is_free && !needs_sql { "name" } else { "sql" }, Some(Input::String(name.clone())));
    }

    /// A `@unique` that does not say what it is is MySQL's, or may be an index of an earlier release.
    fn refuse_constraint_index(&mut self, table: &str, name: &str) -> Result<()> {
        let index = self.tables[table].index(name).expect("the index was looked up").clone();
        let found = self.index_directive(table, &index);
        let is_stated = found.is_some_and(|(directives, at)| directives[at].argument("constraint").is_some());
        if index.kind == IndexKind::Primary || index.is_constraint && is_stated {
            let message = format!("cannot drop index {name} because constraint {name} on table {table} requires it");
            return Err(Error::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, message)
                .with_hint(format!("You can drop constraint {name} on table {table} instead.")));
        }
        Ok(())
    }

    /// A reference to a table without a key shows ids. Adding a key would change the values it shows, so it is
    /// rejected.
    fn refuse_other_key(&self, table: &str) -> Result<()> {
        let is_id = |column: &String| self.column(table, column).is_ok_and(|slot| slot.path.is_empty());
        match self.references_to(table).find(|(_, key)| key.target_columns.iter().any(is_id)) {
            Some((from, _)) => {
                Err(Error::unsupported(format_args!("a primary key for \"{table}\", whose ids \"{from}\" holds,")))
            }
            None => Ok(()),
        }
    }

    /// The table of an index, and the index's stored name.
    pub(super) fn find_index(&self, key: &str) -> Result<(String, String)> {
        let (schema, name) = names::split(key);
        let named = |name: String, is_reduced: bool| {
            let mut near = self.tables.iter().filter(|(table, _)| names::split(table).0 == schema);
            let (table, entry) = near.find(|(_, entry)| entry.index(&name).is_some())?;
            let item = self.definition(&entry.type_name)?;
            let mut directives = item.directives.iter().chain(item.members.iter().flat_map(|it| &it.directives));
            (!is_reduced || directives.any(|it| texts(it.argument("name")) == [name.as_str()]))
                .then(|| (table.clone(), name))
        };
        // Earlier releases reduced every name.
        let found = named(name.to_owned(), false).or_else(|| named(reduced(name), true));
        found.ok_or_else(|| Error::new(SqlState::UNDEFINED_OBJECT, format!("index \"{name}\" does not exist")))
    }
}

impl IndexEntry {
    /// Whether it is a unique key over these columns, in any order.
    pub(super) fn is_key_over(&self, columns: &[String]) -> bool {
        self.kind <= IndexKind::Unique
            && self.columns.len() == columns.len()
            && self.columns.iter().all(|column| columns.contains(column))
    }
}

pub(super) fn column_names(columns: &[IndexColumn]) -> Result<Vec<String>> {
    let name = |column: &IndexColumn| match &column.column.expr {
        Expr::Identifier(name) => Ok(identifier(name)),
        _ => Err(Error::syntax("a constraint is over columns, and not over an expression")),
    };
    columns.iter().map(name).collect()
}

/// The access method that the catalogs show. Every stored index is ordered, and serves what `hash` and `brin` do.
fn method(create: &ast::CreateIndex) -> Result<Option<&'static str>> {
    let method = match &create.using {
        None | Some(IndexType::BTree) => return Ok(None),
        Some(IndexType::Hash) => "hash",
        Some(IndexType::BRIN) => "brin",
        Some(other) => {
            let found =
                UNORDERED.into_iter().find(|name| other.to_string().trim_matches('"').eq_ignore_ascii_case(name));
            found.ok_or_else(|| {
                Error::unsupported(format_args!("an index USING {other}")).with_hint("Leave USING out.")
            })?
        }
    };
    let is_sorted = |it: &IndexColumn| it.column.options.sort.is_some() || it.column.options.nulls_first.is_some();
    let lacking = match () {
        () if create.unique => "unique indexes",
        () if !create.include.is_empty() => "included columns",
        () if create.columns.iter().any(is_sorted) => "ASC/DESC options",
        () if create.columns.len() > 1 && matches!(method, "hash" | "spgist" | "hnsw" | "ivfflat") => {
            "multicolumn indexes"
        }
        () => return Ok(Some(method)),
    };
    Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, format!("access method \"{method}\" does not support {lacking}")))
}

/// A name in the characters that the SDL allows for a stored index.
fn reduced(name: &str) -> String {
    let spell = |letter: char| match letter {
        _ if letter.is_ascii_alphanumeric() => letter.to_string(),
        _ if letter.is_ascii() => "_".to_owned(),
        _ => format!("u{:x}", u32::from(letter)),
    };
    name.chars().map(spell).collect()
}

fn is_unlisted(directive: &Directive) -> bool {
    matches!(directive.argument("kind"), Some(Input::Enum(kind)) if kind == "TRIGRAM" || kind == "GEO")
}
