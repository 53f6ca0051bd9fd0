//! The tables of the source database, as the statements of its dump declare them.
//!
//! Invariant: every declaration is either reflected in the tables or produces a [`Remark`].

use super::column::Column;
use super::remark::Remark;
use super::selection::Selection;
use super::tokens::{Cursor, Name};
use std::collections::BTreeMap;

/// The words before a kind of object in `CREATE`.
const ADJECTIVES: [&str; 6] = ["OR REPLACE", "UNLOGGED", "TRUSTED", "PROCEDURAL", "DEFAULT", "CONSTRAINT"];
/// The kinds of objects that have several words.
const KINDS: [&str; 10] = [
    "MATERIALIZED VIEW",
    "FOREIGN TABLE",
    "FOREIGN DATA WRAPPER",
    "EVENT TRIGGER",
    "TEXT SEARCH CONFIGURATION",
    "TEXT SEARCH DICTIONARY",
    "OPERATOR CLASS",
    "OPERATOR FAMILY",
    "USER MAPPING",
    "ACCESS METHOD",
];
/// The words that begin a constraint among the columns of a table.
const CONSTRAINTS: [&str; 6] = ["CONSTRAINT", "NOT NULL", "PRIMARY KEY", "FOREIGN KEY", "UNIQUE", "CHECK"];
const LEFT_OUT: &str = "left out";

/// What a dump declares.
#[derive(Clone, Debug, Default)]
pub struct SourceSchema {
    /// Partitions included, in the order of the dump.
    pub tables: Vec<Table>,
    places: BTreeMap<Name, usize>,
    pub(super) enums: BTreeMap<Name, Vec<String>>,
    /// Each as a column that has the domain's type and constraints.
    pub(super) domains: BTreeMap<Name, Column>,
    /// The attributes of each composite type, which a typed table has as its columns.
    composites: BTreeMap<Name, Vec<Column>>,
    /// The next value of each sequence; `None` if its increment is not 1.
    pub(super) sequences: BTreeMap<Name, Option<i64>>,
    pub(super) remarks: Vec<Remark>,
    /// Other tables are declared too, since selected ones may inherit from them, but get no rows and no remarks.
    pub(super) selection: Selection,
}

/// A table.
#[derive(Clone, Debug, Default)]
pub struct Table {
    /// Its name at the source.
    pub name: Name,
    /// The table that it is a partition of.
    pub(super) parent: Option<usize>,
    pub(super) columns: Vec<Column>,
    /// The columns of its primary key.
    pub(super) key: Vec<String>,
    pub(super) key_name: String,
    pub(super) foreign_keys: Vec<ForeignKey>,
    /// Names, and conditions in their parentheses.
    pub(super) checks: Vec<(String, String)>,
    /// Unique constraints too.
    pub(super) indexes: Vec<Index>,
    pub(super) comment: Option<String>,
}

#[derive(Clone, Debug)]
pub(super) struct ForeignKey {
    pub(super) name: String,
    pub(super) columns: Vec<String>,
    pub(super) target: Name,
    pub(super) target_columns: Vec<String>,
    pub(super) on_delete: &'static str,
    /// All that follows the target's columns: `MATCH`, the actions, `DEFERRABLE`.
    pub(super) options: String,
}

#[derive(Clone, Debug)]
pub(super) struct Index {
    pub(super) name: String,
    /// `None` if it is partial, has an expression, or has another method than B-tree and hash.
    pub(super) columns: Option<Vec<String>>,
    pub(super) is_unique: bool,
    pub(super) is_constraint: bool,
    /// What follows the table's name, or the word `UNIQUE` of a constraint.
    pub(super) definition: String,
}

impl Table {
    pub(super) fn column(&self, name: &str) -> Option<&Column> {
        self.columns.iter().find(|column| column.name == name)
    }

    fn column_mut(&mut self, name: &str) -> Option<&mut Column> {
        self.columns.iter_mut().find(|column| column.name == name)
    }

    /// The index of a column's cell in a row.
    pub(super) fn cell(&self, name: &str) -> Option<usize> {
        self.stored().position(|column| column.name == name)
    }

    /// The columns that have values in a dump. Rows have their cells in this order.
    pub(super) fn stored(&self) -> impl Iterator<Item = &Column> {
        self.columns.iter().filter(|column| !column.is_generated)
    }
}

impl SourceSchema {
    /// No declarations yet, of a source of which these tables are imported.
    pub fn new(selection: Selection) -> SourceSchema {
        SourceSchema { selection, ..SourceSchema::default() }
    }

    /// Checks the selection against the tables, once all are declared.
    ///
    /// # Errors
    /// A message that names a pattern without effect.
    pub fn check_selection(&self) -> Result<(), String> {
        let names = |keep: &dyn Fn(usize) -> bool| {
            Vec::from_iter((0..self.tables.len()).filter(|at| keep(*at)).map(|at| &self.tables[at].name))
        };
        let partitions = names(&|at| self.root(at) != at && self.is_selected(at));
        self.selection.check(&names(&|at| self.root(at) == at), &partitions)
    }

    /// Whether the rows of a table or a partition are imported.
    pub(super) fn is_selected(&self, table: usize) -> bool {
        self.selection.includes(&self.tables[self.root(table)].name)
    }

    /// The index of a table in [`SourceSchema::tables`].
    pub fn find(&self, name: &Name) -> Option<usize> {
        self.places.get(name).copied()
    }

    /// The table that receives a partition's rows; for any other table, itself.
    pub fn root(&self, mut table: usize) -> usize {
        while let Some(parent) = self.tables[table].parent {
            table = parent;
        }
        table
    }

    /// Processes a statement other than `COPY` and `INSERT`. Returns `None` if it is not in pg_dump's format.
    pub(super) fn declare(&mut self, mut statement: Cursor<'_>) -> Option<()> {
        if statement.eat("CREATE") {
            while ADJECTIVES.iter().any(|adjective| statement.eat(adjective)) {}
            return self.create(statement);
        }
        if statement.eat("ALTER TABLE") {
            return self.alter(statement);
        }
        if statement.eat("COMMENT ON") {
            return self.comment(statement);
        }
        if statement.eat("SELECT pg_catalog . setval") {
            let [mut name, number, is_called] = *statement.list()?.as_slice() else { return None };
            let next = number.rest().parse::<i64>().ok()?.saturating_add(is_called.sees("true").into());
            if let Some(Some(stored)) = self.sequences.get_mut(&Cursor::new(&name.text()?).name()?) {
                *stored = next;
            }
        } else if statement.eat("SELECT pg_catalog . lo_create") {
            self.remark("large object", statement.list()?.first_mut()?.text()?, LEFT_OUT);
        } else if statement.sees("GRANT") && statement.seek("ON") {
            let mut object = statement;
            if !object.eat("TABLE") || object.name().is_none_or(|name| self.selection.includes(&name)) {
                self.remark("grant", format!("on {}", statement.rest()), "left out: rights are @access rules");
            }
        } else if statement.has("CHECK") && statement.eat("ALTER DOMAIN") {
            self.remark("check", format!("of {}", statement.name()?), LEFT_OUT);
        } else {
            let others =
                ["SET", "RESET", "SELECT", "ALTER", "DROP", "REVOKE", "BEGIN", "COMMIT", "REFRESH", "SECURITY"];
            return others.iter().any(|word| statement.sees(word)).then_some(());
        }
        Some(())
    }

    fn create(&mut self, mut statement: Cursor<'_>) -> Option<()> {
        let is_unique = statement.eat("UNIQUE");
        let long = KINDS.iter().find(|kind| statement.eat(kind)).map(|kind| kind.to_ascii_lowercase());
        let kind = long.or_else(|| statement.identifier())?;
        statement.eat("IF NOT EXISTS");
        let written = statement;
        let Some(name) = statement.name() else {
            // A cast or an operator has no identifier.
            let words = Vec::from_iter(written.rest().split_ascii_whitespace()).join(" ");
            self.remark(&kind, super::excerpt(&words), LEFT_OUT);
            return matches!(kind.as_str(), "cast" | "operator").then_some(());
        };
        let mut owner = statement;
        let is_part = matches!(kind.as_str(), "index" | "policy" | "trigger") && owner.seek("ON");
        owner.eat("ONLY");
        let owner = owner.name().filter(|_| is_part).unwrap_or_else(|| name.clone());
        let remarks = self.remarks.len();
        self.object(&kind, name, is_unique, statement)?;
        if !self.find(&owner).map_or_else(|| self.selection.includes(&owner), |at| self.is_selected(at)) {
            self.remarks.truncate(remarks);
        }
        Some(())
    }

    fn object(&mut self, kind: &str, name: Name, is_unique: bool, mut statement: Cursor<'_>) -> Option<()> {
        match kind {
            "table" => self.table(name, statement)?,
            "index" => self.index(name.name, is_unique, statement)?,
            "sequence" => self.sequence(name, statement),
            "type" if statement.eat("AS ENUM") => {
                let labels = statement.list()?.iter_mut().map(Cursor::text).collect::<Option<_>>()?;
                self.enums.insert(name, labels);
            }
            "type" if statement.eat("AS") && statement.rest().starts_with('(') => {
                let attributes = statement.list()?.into_iter().map(|mut each| self.column(each.identifier()?, each));
                let attributes = attributes.collect::<Option<_>>()?;
                self.remark(kind, &name, LEFT_OUT);
                self.composites.insert(name, attributes);
            }
            "domain" if statement.eat("AS") => {
                let column = self.column(String::new(), statement)?;
                let checks = if statement.has("CHECK") { ", without its checks" } else { "" };
                self.remark("domain", &name, format!("becomes {}{checks}", column.declared));
                self.domains.insert(name, column);
            }
            "policy" if statement.eat("ON") => {
                let object = format!("{} on {}", name.name, statement.name()?);
                self.remark("policy", object, "left out: write an @access rule");
            }
            "schema" | "database" => {}
            kind => self.remark(kind, name, LEFT_OUT),
        }
        Some(())
    }

    fn table(&mut self, name: Name, mut statement: Cursor<'_>) -> Option<()> {
        if self.places.contains_key(&name) {
            return None;
        }
        let at = self.tables.len();
        self.tables.push(Table { name: name.clone(), ..Table::default() });
        self.places.insert(name.clone(), at);
        if statement.eat("PARTITION OF") {
            let parent = self.find(&statement.name()?)?;
            self.tables[at].columns = self.tables[parent].columns.clone();
            return self.attach(at, parent);
        }
        let is_typed = statement.eat("OF");
        if is_typed {
            self.tables[at].columns = self.composites.get(&statement.name()?)?.clone();
        }
        let elements = statement.list().or_else(|| is_typed.then(Vec::new))?;
        if statement.eat("INHERITS") {
            for mut parent in statement.list()? {
                let parent = parent.name()?;
                for column in self.tables[self.find(&parent)?].columns.clone() {
                    self.add_column(at, column);
                }
                self.remark(
                    "inheritance",
                    &name,
                    format!("a collection of its own, whose records are not in {parent}"),
                );
            }
        }
        for mut element in elements {
            if CONSTRAINTS.iter().any(|words| element.sees(words)) {
                self.constraint(at, element)?;
            } else if element.has("REFERENCES") {
                // pg_dump never writes a foreign key as a part of its column.
                return None;
            } else if is_typed {
                self.tables[at].column_mut(&element.identifier()?)?.read_clauses(element);
            } else {
                let column = self.column(element.identifier()?, element)?;
                self.add_column(at, column);
            }
        }
        Some(())
    }

    fn add_column(&mut self, table: usize, column: Column) {
        match self.tables[table].column_mut(&column.name) {
            Some(inherited) => *inherited = column,
            None => self.tables[table].columns.push(column),
        }
    }

    fn constraint(&mut self, at: usize, mut clause: Cursor<'_>) -> Option<()> {
        let name = if clause.eat("CONSTRAINT") { clause.identifier()? } else { String::new() };
        let object = format!("{name} of {}", self.tables[at].name);
        let table = &mut self.tables[at];
        // The import validates a foreign key, and rejects the rows that violate it.
        if clause.has("NOT VALID") && !clause.sees("FOREIGN KEY") || clause.has("NOT ENFORCED") {
            self.remark("constraint", object, "left out: it is not validated, so rows may break it");
        } else if clause.eat("CHECK") {
            table.checks.push((name, clause.token()?.to_owned()));
        } else if clause.eat("NOT NULL") {
            table.column_mut(&clause.identifier()?)?.not_null = true;
        } else if clause.eat("PRIMARY KEY")
            && let Some(columns) = clause.identifiers()
        {
            (table.key, table.key_name) = (columns, name);
        } else if clause.eat("UNIQUE") {
            let (columns, definition) = (index_columns(clause), clause.rest().to_owned());
            table.indexes.push(Index { name, columns, is_unique: true, is_constraint: true, definition });
        } else if clause.eat("FOREIGN KEY")
            && let Some(columns) = clause.identifiers()
        {
            let target = clause.eat("REFERENCES").then(|| clause.name())??;
            let target_columns = clause.identifiers()?;
            let options = clause.rest().trim_end_matches("NOT VALID").to_owned();
            let actions = ["CASCADE", "SET NULL", "SET DEFAULT"];
            let action = clause.seek("ON DELETE").then(|| actions.into_iter().find(|action| clause.sees(action)));
            let on_delete = action.flatten().unwrap_or("RESTRICT");
            self.add_foreign_key(at, ForeignKey { name, columns, target, target_columns, on_delete, options });
        } else {
            self.remark("constraint", object, LEFT_OUT);
        }
        Some(())
    }

    /// The foreign keys of partitions go to the table that receives their rows.
    fn add_foreign_key(&mut self, at: usize, key: ForeignKey) {
        let root = self.root(at);
        let is_partitioned = self.tables.iter().any(|table| table.parent == Some(root));
        let is_same = |other: &ForeignKey| other.columns == key.columns && other.target == key.target;
        if is_partitioned && self.tables[root].foreign_keys.iter().any(is_same) {
            return;
        }

        if root != at {
            let outcome = format!("applies to all partitions of {}", self.tables[root].name);
            self.remark("foreign key", &key.name, outcome);
        }
        self.tables[root].foreign_keys.push(key);
    }

    fn index(&mut self, name: String, is_unique: bool, mut statement: Cursor<'_>) -> Option<()> {
        statement.eat("ON");
        statement.eat("ONLY");
        // The index of a materialized view is omitted along with the view.
        let Some(at) = self.find(&statement.name()?) else { return Some(()) };
        let definition = statement.rest().to_owned();
        let method = statement.eat("USING").then(|| statement.identifier()).flatten();
        let is_ordinary = matches!(method.as_deref(), Some("btree" | "hash")) && !statement.has("WHERE");
        let columns = index_columns(statement).filter(|_| is_ordinary);
        self.tables[at].indexes.push(Index { name, columns, is_unique, is_constraint: false, definition });
        Some(())
    }

    fn sequence(&mut self, name: Name, options: Cursor<'_>) {
        let number = |words: &str| {
            let mut options = options;
            options.seek(words).then(|| options.rest().split_ascii_whitespace().next()?.parse::<i64>().ok())?
        };
        let rises = number("INCREMENT BY").is_none_or(|step| step == 1);
        self.sequences.insert(name, rises.then(|| number("START WITH").unwrap_or(1)));
    }

    fn alter(&mut self, mut statement: Cursor<'_>) -> Option<()> {
        statement.eat("IF EXISTS");
        statement.eat("ONLY");
        // Views and sequences are altered as tables, and `--clean` alters tables before it creates them.
        let Some(at) = self.find(&statement.name()?) else { return Some(()) };
        if statement.eat("ATTACH PARTITION") {
            return self.find(&statement.name()?).map_or(Some(()), |partition| self.attach(partition, at));
        }
        if statement.eat("ADD") {
            return if self.is_selected(at) { self.constraint(at, statement) } else { Some(()) };
        }
        if !statement.eat("ALTER COLUMN") {
            return Some(());
        }
        let column = self.tables[at].column_mut(&statement.identifier()?)?;
        if statement.eat("SET DEFAULT") {
            column.set_default(statement.rest());
        } else if statement.eat("SET NOT NULL") {
            column.not_null = true;
        } else if statement.eat("ADD GENERATED") {
            column.identity = ["ALWAYS", "BY DEFAULT"].into_iter().find(|kind| statement.eat(kind));
            statement.eat("AS IDENTITY");
            let mut options = *statement.list()?.first()?;
            let name = options.seek("SEQUENCE NAME").then(|| options.name())??;
            column.sequence = Some(name.clone());
            self.sequence(name, options);
        }
        Some(())
    }

    fn attach(&mut self, partition: usize, parent: usize) -> Option<()> {
        if self.tables[partition].parent.is_some() || self.root(parent) == partition {
            return None;
        }
        self.tables[partition].parent = Some(parent);
        if self.is_selected(partition) {
            let (partition, parent) = (self.tables[partition].name.clone(), self.tables[parent].name.clone());
            self.remark("partition", partition, format!("its rows are in {parent}"));
        }
        Some(())
    }

    fn comment(&mut self, mut statement: Cursor<'_>) -> Option<()> {
        let is_column = statement.eat("COLUMN");
        if !is_column && !statement.eat("TABLE") {
            return Some(());
        }
        let Some(at) = self.find(&statement.name()?) else { return Some(()) };
        let table = &mut self.tables[at];
        let comment = match is_column && statement.eat(".") {
            true => &mut table.column_mut(&statement.identifier()?)?.comment,
            false => &mut table.comment,
        };
        *comment = statement.eat("IS").then(|| statement.text())?;
        Some(())
    }

    pub(super) fn remark(&mut self, kind: &str, object: impl ToString, outcome: impl Into<String>) {
        self.remarks.push(Remark::new(kind, object, outcome));
    }
}

/// The elements of an index, if all are columns. Their order and operator classes do not change which rows it admits.
fn index_columns(mut clause: Cursor<'_>) -> Option<Vec<String>> {
    clause.eat("NULLS NOT DISTINCT");
    let column = |mut element: Cursor<'_>| element.identifier().filter(|_| !element.rest().starts_with(['(', '.']));
    clause.list()?.into_iter().map(column).collect()
}
