//! The tables of the source database, as the statements of its dump declare them.
//!
//! Invariant: every declaration is either reflected in the tables or produces a [`Remark`].

use super::remark::Remark;
use super::selection::Selection;
use super::tokens::{Cursor, Name};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_sql_engine::{NO_MODIFIER, Type, parse_type};

/// The words that end a column's type or its default.
const CLAUSES: [&str; 7] = ["DEFAULT", "NOT NULL", "COLLATE", "GENERATED", "CONSTRAINT", "OPTIONS", "COMPRESSION"];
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
const LEFT_OUT: &str = "left out";

/// What a dump declares.
#[derive(Clone, Debug, Default)]
pub struct SourceSchema {
    /// Partitions included, in the order of the dump.
    pub tables: Vec<Table>,
    places: BTreeMap<Name, usize>,
    pub(super) enums: BTreeMap<Name, Vec<String>>,
    /// Each as a column that has the domain's type and constraints.
    domains: BTreeMap<Name, Column>,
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
    pub(super) foreign_keys: Vec<ForeignKey>,
    /// Conditions, in their parentheses.
    pub(super) checks: Vec<String>,
    /// Unique constraints too.
    pub(super) indexes: Vec<Index>,
    pub(super) comment: Option<String>,
}

#[derive(Clone, Debug)]
pub(super) struct Column {
    pub(super) name: String,
    /// The type as the dump writes it.
    pub(super) declared: String,
    /// `None` for a type that the engine lacks. An enum is a text.
    pub(super) ty: Option<(Type, i32)>,
    pub(super) enum_name: Option<Name>,
    pub(super) not_null: bool,
    pub(super) default: Option<String>,
    pub(super) sequence: Option<Name>,
    /// A dump contains no values for it.
    pub(super) is_generated: bool,
    pub(super) comment: Option<String>,
    /// The start of the first value that does not fit its scalar type.
    pub(super) misfit: Option<String>,
    pub(super) has_json_null: bool,
    /// For `citext`: a hash of each value as it is spelled.
    pub(super) spellings: Option<BTreeSet<u64>>,
}

#[derive(Clone, Debug)]
pub(super) struct ForeignKey {
    pub(super) name: String,
    pub(super) columns: Vec<String>,
    pub(super) target: Name,
    pub(super) target_columns: Vec<String>,
    pub(super) on_delete: &'static str,
}

#[derive(Clone, Debug)]
pub(super) struct Index {
    pub(super) name: String,
    pub(super) columns: Vec<String>,
    pub(super) is_unique: bool,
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
            if element.sees("CONSTRAINT") || element.sees("NOT NULL") {
                self.constraint(at, element)?;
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

    /// Reads a type and the clauses after it.
    fn column(&self, name: String, mut definition: Cursor<'_>) -> Option<Column> {
        let declared = definition.until(&CLAUSES);
        let (element, is_array) = declared.strip_suffix("[]").map_or((declared, false), |element| (element, true));
        let own = Cursor::new(element).name()?;
        let mut column = self.domains.get(&own).cloned().unwrap_or_else(|| {
            let spellings = (own.name == "citext").then(BTreeSet::new);
            let enum_name = self.enums.get(&own).is_some_and(|labels| !labels.is_empty()).then_some(own);
            let ty = if enum_name.is_some() { Some((Type::Text, NO_MODIFIER)) } else { engine_type(element) };
            Column {
                name: String::new(),
                declared: element.to_owned(),
                ty,
                enum_name,
                not_null: false,
                default: None,
                sequence: None,
                is_generated: false,
                comment: None,
                misfit: None,
                has_json_null: false,
                spellings,
            }
        });
        if is_array {
            let single = column.ty.filter(|(ty, _)| !matches!(ty, Type::Array(_)));
            column.ty = single.and_then(|(ty, modifier)| Some((ty.array()?, modifier)));
            (column.declared, column.not_null, column.default) = (column.declared + "[]", false, None);
        }
        column.name = name;
        column.read_clauses(definition);
        Some(column)
    }

    fn constraint(&mut self, at: usize, mut clause: Cursor<'_>) -> Option<()> {
        let name = if clause.eat("CONSTRAINT") { clause.identifier()? } else { String::new() };
        let object = format!("{name} of {}", self.tables[at].name);
        let table = &mut self.tables[at];
        if clause.has("NOT VALID") || clause.has("NOT ENFORCED") {
            self.remark("constraint", object, "left out: it is not validated, so rows may break it");
        } else if clause.eat("CHECK") {
            table.checks.push(clause.token()?.to_owned());
        } else if clause.eat("NOT NULL") {
            table.column_mut(&clause.identifier()?)?.not_null = true;
        } else if clause.eat("PRIMARY KEY")
            && let Some(columns) = clause.identifiers()
        {
            table.key = columns;
        } else if clause.eat("UNIQUE") {
            self.plain_index(at, name, true, clause);
        } else if clause.eat("FOREIGN KEY")
            && let Some(columns) = clause.identifiers()
        {
            let target = clause.eat("REFERENCES").then(|| clause.name())??;
            let target_columns = clause.identifiers()?;
            let actions = ["CASCADE", "SET NULL", "SET DEFAULT"];
            let action = clause.seek("ON DELETE").then(|| actions.into_iter().find(|action| clause.sees(action)));
            let on_delete = action.flatten().unwrap_or("RESTRICT");
            table.foreign_keys.push(ForeignKey { name, columns, target, target_columns, on_delete });
        } else {
            self.remark("constraint", object, LEFT_OUT);
        }
        Some(())
    }

    fn index(&mut self, name: String, is_unique: bool, mut statement: Cursor<'_>) -> Option<()> {
        statement.eat("ON");
        statement.eat("ONLY");
        // The index of a materialized view is omitted along with the view.
        let Some(at) = self.find(&statement.name()?) else { return Some(()) };
        let method = statement.eat("USING").then(|| statement.identifier()).flatten();
        if matches!(method.as_deref(), Some("btree" | "hash")) && !statement.has("WHERE") {
            self.plain_index(at, name, is_unique, statement);
        } else if self.tables[at].parent.is_none() {
            self.remark("index", name, "left out: it is partial, or not a B-tree");
        }
        Some(())
    }

    /// Notes an index whose elements are columns. Their order and operator classes do not change which rows it admits.
    fn plain_index(&mut self, at: usize, name: String, is_unique: bool, mut clause: Cursor<'_>) {
        if clause.has("NULLS NOT DISTINCT") {
            self.remark("index", &name, "nulls count as distinct");
            clause.eat("NULLS NOT DISTINCT");
        }
        let column = |mut element: Cursor<'_>| element.identifier().filter(|_| !element.rest().starts_with(['(', '.']));
        match clause.list().and_then(|elements| elements.into_iter().map(column).collect()) {
            Some(columns) => self.tables[at].indexes.push(Index { name, columns, is_unique }),
            None if self.tables[at].parent.is_none() => self.remark("index", name, "left out: it has an expression"),
            None => {}
        }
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
        } else if statement.seek("AS IDENTITY") {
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

impl Column {
    /// Reads what follows the type.
    fn read_clauses(&mut self, mut clauses: Cursor<'_>) {
        self.not_null |= clauses.has("NOT NULL");
        self.is_generated = clauses.has("GENERATED") && !clauses.has("IDENTITY");
        if clauses.seek("DEFAULT") {
            self.set_default(clauses.until(&CLAUSES));
        }
    }

    fn set_default(&mut self, expression: &str) {
        let mut call = Cursor::new(expression);
        let (function, arguments) = (call.name(), call.list().filter(|_| call.is_empty()));
        (self.sequence, self.default) =
            match (function.as_ref().map(|function| function.name.as_str()), arguments.as_deref()) {
                (Some("nextval"), Some(&[mut name])) if name.rest().starts_with('\'') => {
                    (name.text().and_then(|name| Cursor::new(&name).name()), None)
                }
                // The extensions pgcrypto and uuid-ossp have it in a schema of their own.
                (Some("gen_random_uuid" | "uuid_generate_v4"), Some([])) => {
                    (None, Some("gen_random_uuid()".to_owned()))
                }
                _ => (None, (!Cursor::new(expression).sees("NULL")).then(|| expression.to_owned())),
            };
    }
}

/// The type that the engine has for one of PostgreSQL's, if a scalar holds its values.
fn engine_type(declared: &str) -> Option<(Type, i32)> {
    use Type as T;
    if Cursor::new(declared).sees("interval") {
        return Some((T::Interval, NO_MODIFIER));
    }
    let (ty, modifier) = parse_type(declared).ok()?;
    let is_number = matches!(ty, T::Int2 | T::Int4 | T::Int8 | T::Float4 | T::Float8 | T::Numeric);
    let is_time = matches!(ty, T::Date | T::Time | T::Timestamp | T::TimestampTz);
    let is_other = matches!(ty, T::Bool | T::Text | T::Varchar | T::Bpchar | T::Bytea | T::Uuid | T::Json | T::Jsonb);
    (is_number || is_time || is_other).then_some((ty, modifier))
}
