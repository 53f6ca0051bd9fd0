//! Declares what a created table has besides its columns: sequences, indexes, foreign keys, checks, defaults and comments.
//!
//! Each is tried as the source declares it, and then in a plainer form with a remark.

use super::column::Column;
use super::remark::Remark;
use super::source::{ForeignKey, Index};
use super::translate::{Detail, Translator, list, quote};
use crate::tables::names::literal;
use vivarium_schema::catalog::yields_to_narrower;

/// An import fills such a reference after its record, and a follower empties it before it deletes the record.
const CIRCULAR: &str = "left out: it reads a reference of a cycle, which is null for a while";

impl Translator<'_> {
    /// Declares the sequences, and the keys and indexes over plain columns. Foreign keys depend on these.
    pub(super) fn add_keys(&mut self, place: usize) {
        let table = self.table(place);
        table.stored().for_each(|column| self.add_sequence(place, column));
        table.indexes.iter().filter(|index| index.columns.is_some()).for_each(|index| self.add_index(place, index));
    }

    /// Declares the rest, after [`Translator::add_keys`].
    pub(super) fn constrain(&mut self, place: usize) {
        let (table, name) = (self.table(place), quote(&self.tables[place].1));
        let yields = |key: &&ForeignKey| {
            yields_to_narrower(&key.columns, table.foreign_keys.iter().map(|other| other.columns.as_slice()))
        };
        let (wide, narrow): (Vec<&ForeignKey>, Vec<&ForeignKey>) = table.foreign_keys.iter().partition(yields);
        for key in narrow.into_iter().chain(wide) {
            let can_wait = !self.is_circular(place, key) || !self.waiting_columns(place, key).is_empty();
            self.add_foreign_key(place, key, if can_wait { Translator::apply_key } else { Translator::apply });
        }

        // An index over an expression would have kept its columns from becoming a reference.
        table.indexes.iter().filter(|index| index.columns.is_none()).for_each(|index| self.add_index(place, index));
        for (own, check) in &table.checks {
            let object = format!("{own} of {}", table.name);
            if self.reads_cycle(place, check) {
                self.remark("check", object, CIRCULAR);
            } else {
                self.attempt("check", object, &format!("ALTER TABLE {name} ADD {}CHECK {check}", named(own)));
            }
        }
        if let Some(comment) = &table.comment {
            self.attempt("comment", &table.name, &format!("COMMENT ON TABLE {name} IS {}", literal(comment)));
        }
        for column in table.stored() {
            let (object, quoted) = (format!("{}.{}", table.name, column.name), quote(&column.name));
            if let Some(default) = &column.default {
                let statement = format!("ALTER TABLE {name} ALTER COLUMN {quoted} SET DEFAULT {default}");
                self.attempt("default", &object, &statement);
            }
            if let Some(comment) = &column.comment {
                self.attempt("comment", &object, &format!("COMMENT ON COLUMN {name}.{quoted} IS {}", literal(comment)));
            }
        }
    }

    pub(super) fn add_foreign_key(
        &mut self,
        place: usize,
        key: &ForeignKey,
        apply: fn(&mut Self, &str) -> Result<(), String>,
    ) {
        let table = quote(&self.tables[place].1);
        let outcome = self.foreign_key(place, key).and_then(|clause| {
            let Err(reason) =
                apply(self, &format!("ALTER TABLE {table} ADD {}{clause} {}", named(&key.name), key.options))
            else {
                return Ok(None);
            };

            let mut plain = |action: &str| {
                let statement = format!("ALTER TABLE {table} ADD {clause} ON DELETE {action}");
                apply(self, &statement).map(|()| Some(format!("keeps only ON DELETE {action}: {reason}")))
            };
            plain(key.on_delete).or_else(|_| plain("RESTRICT"))
        });

        match outcome {
            Ok(None) => {}
            Ok(Some(outcome)) => self.remark("foreign key", &key.name, outcome),
            Err(reason) => {
                let remark = Remark::new("foreign key", &key.name, format!("its columns are plain values: {reason}"));
                // A user who leaves out a table also leaves out the relations to it.
                let loses_relation = self.source.find(&key.target).is_some_and(|at| self.source.is_selected(at));
                self.remarks.insert(Remark { loses_relation, ..remark });
            }
        }
    }

    /// The clause of a foreign key without its name and options, or why it has none.
    pub(super) fn foreign_key(&self, place: usize, key: &ForeignKey) -> Result<String, String> {
        let target = self.target(key).ok_or("it does not refer to an imported table")?;
        let is_in_key = key.columns.iter().any(|name| self.table(place).key.contains(name));
        if target >= place && is_in_key && self.waiting_columns(place, key).is_empty() {
            return Err("it is part of the primary key, and of a reference cycle".to_owned());
        }
        let is_respelled = |(own, other): (&String, &String)| {
            let spellings = |place: usize, name: &str| self.table(place).column(name)?.spellings.as_ref();
            spellings(place, own).zip(spellings(target, other)).is_some_and(|(own, other)| !own.is_subset(other))
        };
        if key.columns.iter().zip(&key.target_columns).any(is_respelled) {
            return Err("it is citext, and differs from its key in case".to_owned());
        }
        let (columns, target) = (list(&key.columns), quote(&self.tables[target].1));
        Ok(format!("FOREIGN KEY ({columns}) REFERENCES {target} ({})", list(&key.target_columns)))
    }

    fn add_sequence(&mut self, place: usize, column: &Column) {
        let Some((sequence, start)) = column.sequence.as_ref().zip(self.start(place, column)) else { return };
        let (table, own, name) = (quote(&self.tables[place].1), quote(&column.name), quote(&sequence.name));
        let (alter, options) = (
            format!("ALTER TABLE {table} ALTER COLUMN {own}"),
            format!("START WITH {start} MINVALUE {}", start.min(1)),
        );
        let declared = match column.identity {
            Some(kind) => {
                self.apply(&format!("{alter} ADD GENERATED {kind} AS IDENTITY (SEQUENCE NAME {name} {options})"))
            }
            None => {
                let ty = self.sql_type(column, Detail::All);
                let created = self.apply(&format!("CREATE SEQUENCE {name} AS {ty} {options}"));
                created.and_then(|()| self.apply(&format!("{alter} SET DEFAULT nextval({})", literal(&name))))
            }
        };
        let object = format!("{}.{}", self.table(place).name, column.name);
        if let Err(reason) = declared
            && self.attempt("default", &object, &format!("{alter} ADD GENERATED BY DEFAULT AS IDENTITY ({options})"))
        {
            self.remark("default", object, format!("gets a sequence of its own: {reason}"));
        }
    }

    fn add_index(&mut self, place: usize, index: &Index) {
        let kind = if index.is_unique { "unique key" } else { "index" };
        if index.is_unique && index.columns.is_none() && self.reads_cycle(place, &index.definition) {
            return self.remark(kind, &index.name, CIRCULAR);
        }
        let table = quote(&self.tables[place].1);
        let statement = |name: &str, definition: &str| match (index.is_constraint, index.is_unique) {
            (true, _) => format!("ALTER TABLE {table} ADD {}UNIQUE {definition}", named(name)),
            (false, is_unique) => {
                let name = if name.is_empty() { String::new() } else { quote(name) };
                format!("CREATE {}INDEX {name} ON {table} {definition}", if is_unique { "UNIQUE " } else { "" })
            }
        };
        let Err(reason) = self.apply(&statement(&index.name, &index.definition)) else { return };
        let plain = index.columns.as_ref().map(|columns| format!("({})", list(columns)));
        let outcome = if self.apply(&statement("", &index.definition)).is_ok() {
            "gets another name"
        } else if plain.is_some_and(|plain| {
            self.apply(&statement(&index.name, &plain)).or_else(|_| self.apply(&statement("", &plain))).is_ok()
        }) {
            "keeps only its columns"
        } else {
            "left out"
        };
        self.remark(kind, &index.name, format!("{outcome}: {reason}"));
    }

    /// Whether a text has the name of such a column as a word.
    fn reads_cycle(&self, place: usize, text: &str) -> bool {
        let is_word = |letter: char| letter.is_alphanumeric() || letter == '_';
        let has = |name: &&String| {
            text.match_indices(name.as_str())
                .any(|(at, _)| !text[..at].ends_with(is_word) && !text[at + name.len()..].starts_with(is_word))
        };
        self.circular(place).iter().any(has)
    }
}

/// What precedes a constraint with this name, which may be empty.
pub(super) fn named(name: &str) -> String {
    if name.is_empty() { String::new() } else { format!("CONSTRAINT {} ", quote(name)) }
}
