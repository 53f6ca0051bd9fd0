//! Primary keys, unique constraints and indexes: `@table(key:)`, `@unique` and `@index`.

use super::Dropping;
use super::schema::{IndexEntry, Schema, has_dependents, list, one_or_list, texts, unqualified};
use crate::tables::{IndexKind, names};
use sqlparser::ast::{self, Expr, IndexColumn, IndexType, ObjectName};
use vivarium_schema::Input;
use vivarium_schema::sdl::outline::Directive;
use vivarium_sql_engine::{Error, Result, SqlState, Type, identifier};

/// The SDL's limits.
const ELEMENTS_MAX: usize = 8;
const INDEXES_MAX: usize = 64;

impl Schema {
    pub(super) fn create_index(&mut self, create: &ast::CreateIndex) -> Result<()> {
        let (table, name) = (unqualified(&create.table_name)?, create.name.as_ref().map(unqualified).transpose()?);
        let entry = self.table(&table)?;
        if let Some(name) = name.as_ref().filter(|name| create.if_not_exists && self.has_relation(&index_name(name))) {
            self.notices.push(format!("relation \"{name}\" already exists, skipping"));
            return Ok(());
        }
        if create.predicate.is_some() {
            return Err(Error::unsupported("a partial index").with_hint("Index all rows: leave WHERE out."));
        }
        if create.nulls_distinct == Some(false) {
            return Err(Error::unsupported("NULLS NOT DISTINCT"));
        }
        if let Some(method) =
            create.using.as_ref().filter(|it| !matches!(it, IndexType::BTree | IndexType::Hash | IndexType::BRIN))
        {
            return Err(Error::unsupported(format_args!("an index USING {method}"))
                .with_hint("Every index is ordered: leave USING out."));
        }
        if entry.links.is_some() && !create.unique {
            self.notices.push(format!("\"{table}\" is a many-to-many relation, and indexed from both ends already"));
            return Ok(());
        }
        if create.unique {
            self.note_refusable(&table);
        }
        let kind = if create.unique { IndexKind::Unique } else { IndexKind::Plain };
        self.add_index(&table, &column_names(&create.columns)?, kind, name)
    }

    pub(super) fn add_index(
        &mut self,
        table: &str,
        columns: &[String],
        kind: IndexKind,
        given: Option<String>,
    ) -> Result<()> {
        let entry = self.records(table)?;
        if kind == IndexKind::Primary && entry.primary_key().is_some() {
            return Err(Error::new(
                SqlState::INVALID_TABLE_DEFINITION,
                format!("multiple primary keys for table \"{table}\" are not allowed"),
            ));
        }
        let derived = names::index(table, columns.iter().map(String::as_str), kind);
        let given = given.map(|name| index_name(&name)).filter(|name| *name != index_name(&derived));
        let paths = self.index_paths(table, columns, kind)?;
        let same = entry.indexes.iter().find(|index| index.columns == columns).cloned();
        if let Some(name) = &given {
            self.refuse_taken(name)?;
        }
        match same {
            Some(same) if same.kind <= kind || kind == IndexKind::Plain => {
                self.notices.push(format!("no index is added: \"{}\" has the same columns", same.name));
                return Ok(());
            }
            Some(same) => self.remove_index(table, &same.name),
            None if paths.is_empty() => {
                self.notices.push("no index is added: every index ends with the id".to_owned());
                return Ok(());
            }
            None => {}
        }
        if self.tables[table].indexes.iter().filter(|index| index.kind != IndexKind::Relation).count() >= INDEXES_MAX {
            return Err(Error::new(
                SqlState::PROGRAM_LIMIT_EXCEEDED,
                format!("a table has at most {INDEXES_MAX} indexes"),
            ));
        }
        if kind == IndexKind::Primary {
            self.refuse_other_key(table)?;
            columns.iter().try_for_each(|column| self.require(table, column))?;
            self.item(table).set_argument("table", "key", Some(one_or_list(&paths)));
        }
        let mut directive = Directive::new(if kind == IndexKind::Plain { "index" } else { "unique" });
        let is_of_field = matches!(&paths[..], [only] if !only.contains('.'));
        directive.set("fields", (!is_of_field).then(|| list(&paths)));
        directive.set("name", given.clone().map(Input::String));
        if is_of_field { self.member(table, &paths[0]) } else { self.item(table) }.directives.push(directive);
        self.entry(table).indexes.push(IndexEntry { name: given.unwrap_or(derived), columns: columns.to_vec(), kind });
        Ok(())
    }

    pub(super) fn drop_indexes(&mut self, names: &[ObjectName], options: Dropping) -> Result<()> {
        for name in names {
            match self.find_index(name) {
                Ok((table, name)) => self.drop_index(&table, &name, options)?,
                Err(error) if options.if_exists => self.notices.push(error.message + ", skipping"),
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Drops an index or a key that is known to exist.
    pub(super) fn drop_index(&mut self, table: &str, name: &str, options: Dropping) -> Result<()> {
        let index = self.records(table)?.index(name).expect("the index was looked up").clone();
        if index.kind == IndexKind::Relation || self.index_paths(table, &index.columns, index.kind)?.is_empty() {
            let what = format!("index {name}");
            return Err(has_dependents(&what, &format!("the relation or the id of table {table}")));
        }
        let is_over = |columns: &[String]| {
            columns.len() == index.columns.len() && columns.iter().all(|it| index.columns.contains(it))
        };
        let dependents = self
            .references_to(table)
            .filter(|(_, key)| index.kind <= IndexKind::Unique && is_over(&key.target_columns));
        for (from, key) in Vec::from_iter(dependents.map(|(from, key)| (from.clone(), key.name.clone()))) {
            if !options.cascade {
                return Err(has_dependents(&format!("index {name}"), &format!("constraint {key} on table {from}")));
            }
            self.drop_foreign_key(&from, &key)?;
        }
        if self.index_directive(table, &index).is_none() {
            return Err(Error::unsupported(format_args!("dropping {name}"))
                .with_detail("The SDL does not declare it: it belongs to a one-to-one relation, or to @ttl."));
        }
        self.remove_index(table, name);
        // A foreign key gets its own index back once no key covers it.
        let (entry, kind) = (self.entry(table), IndexKind::Relation);
        if entry.foreign_keys.iter().any(|key| key.columns == index.columns) {
            let name = names::index(table, index.columns.iter().map(String::as_str), kind);
            entry.indexes.push(IndexEntry { name, columns: index.columns, kind });
        }
        Ok(())
    }

    pub(super) fn rename_index(&mut self, old: &ObjectName, new: &ObjectName) -> Result<()> {
        let ((table, old), new) = (self.find_index(old)?, index_name(&unqualified(new)?));
        self.refuse_taken(&new)?;
        let index = self.records(&table)?.index(&old).expect("the index was looked up").clone();
        let (directives, at) =
            self.index_directive(&table, &index).ok_or_else(|| Error::unsupported("renaming this index"))?;
        directives[at].set("name", Some(Input::String(new.clone())));
        self.entry(&table)
            .indexes
            .iter_mut()
            .filter(|index| index.name == old)
            .for_each(|index| index.name.clone_from(&new));
        Ok(())
    }

    /// Removes an index that is known to exist, whatever depends on it.
    pub(super) fn remove_index(&mut self, table: &str, name: &str) {
        let indexes = &mut self.entry(table).indexes;
        let index =
            indexes.remove(indexes.iter().position(|index| index.name == name).expect("the index was looked up"));
        if let Some((directives, at)) = self.index_directive(table, &index) {
            directives.remove(at);
        }
        if index.kind == IndexKind::Primary {
            self.item(table).set_argument("table", "key", Some(list(&[])));
        }
    }

    /// Where an index is declared.
    fn index_directive(&mut self, table: &str, index: &IndexEntry) -> Option<(&mut Vec<Directive>, usize)> {
        let mut paths = self.index_paths(table, &index.columns, index.kind).ok()?;
        let (name, is_key) =
            (if index.kind <= IndexKind::Unique { "unique" } else { "index" }, index.kind == IndexKind::Primary);
        // The SDL may list a primary key's fields in another order than its `@unique`.
        let sorted = |mut paths: Vec<String>| {
            if is_key {
                paths.sort();
            }
            paths
        };
        paths = sorted(paths);
        let item = self.item(table);
        if let Some(at) =
            item.directives.iter().position(|it| it.name == name && sorted(texts(it.argument("fields"))) == paths)
        {
            return Some((&mut item.directives, at));
        }
        let member = item.members.iter_mut().find(|member| paths == [member.name.as_str()])?;
        let at = member.directives.iter().position(|each| each.name == name)?;
        Some((&mut member.directives, at))
    }

    /// The dotted paths of the columns' fields, up to the id. Empty if the id alone is sufficient.
    pub(super) fn index_paths(&self, table: &str, columns: &[String], kind: IndexKind) -> Result<Vec<String>> {
        let mut paths: Vec<String> = Vec::new();
        let mut lists = 0;
        for (at, column) in columns.iter().enumerate() {
            let slot = self.column(table, column)?;
            if slot.path.is_empty() {
                return Ok(if kind == IndexKind::Plain { paths } else { Vec::new() });
            }
            if columns[..at].contains(column) {
                return Err(Error::new(
                    SqlState::DUPLICATE_COLUMN,
                    format!("column \"{column}\" appears twice in the index"),
                ));
            }
            let (ty, is_unique) = (slot.sql.ty, kind <= IndexKind::Unique);
            lists += usize::from(ty.element().is_some());
            if matches!(ty.element().unwrap_or(ty), Type::Json | Type::Jsonb)
                || is_unique && matches!(ty, Type::Float4 | Type::Float8 | Type::Array(_))
                || lists > 1
            {
                let what = if is_unique { "a unique key" } else { "this index" };
                return Err(Error::unsupported(format_args!("{what} over column \"{column}\" of type {ty}")));
            }
            let key = self.tables[table].foreign_key(column).map(|key| &key.columns[..]);
            if key.is_some_and(|key| !columns.windows(key.len()).any(|window| window == key)) {
                return Err(Error::unsupported("an index over a part of a foreign key"));
            }
            paths.push(slot.path.join("."));
        }
        paths.dedup();
        if paths.len() > ELEMENTS_MAX {
            return Err(Error::new(SqlState::TOO_MANY_COLUMNS, format!("an index has at most {ELEMENTS_MAX} columns")));
        }
        Ok(paths)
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
    fn find_index(&self, name: &ObjectName) -> Result<(String, String)> {
        let name = unqualified(name)?;
        let named =
            |name: String| Some((self.tables.iter().find(|(_, it)| it.index(&name).is_some())?.0.clone(), name));
        let found = named(name.clone()).or_else(|| named(index_name(&name)));
        found.ok_or_else(|| Error::new(SqlState::UNDEFINED_OBJECT, format!("index \"{name}\" does not exist")))
    }
}

pub(super) fn column_names(columns: &[IndexColumn]) -> Result<Vec<String>> {
    let name = |column: &IndexColumn| match &column.column.expr {
        Expr::Identifier(name) => Ok(identifier(name)),
        _ => Err(Error::unsupported("an index over an expression").with_hint("Index a generated column.")),
    };
    columns.iter().map(name).collect()
}

/// Reduces a name to the characters that the SDL allows in an index name.
fn index_name(name: &str) -> String {
    let spell = |letter: char| match letter {
        _ if letter.is_ascii_alphanumeric() => letter.to_string(),
        _ if letter.is_ascii() => "_".to_owned(),
        _ => format!("u{:x}", u32::from(letter)),
    };
    name.chars().map(spell).collect()
}
