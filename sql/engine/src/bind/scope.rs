//! Name resolution in one `SELECT`. A column gets its slot on first use, so scans read only the columns that are used.

use super::{Binder, Typed, name::without_database};
use crate::{
    Column, Error, Result, SqlState, Type,
    plan::{Aggregate, Expr, Invocation, Op, Window},
};

/// The hidden columns that every table has in PostgreSQL.
const SYSTEM_COLUMNS: [&str; 6] = ["cmax", "cmin", "ctid", "tableoid", "xmax", "xmin"];

/// An expression over the row of an outer scope, and that scope's position.
pub(super) type Capture = (usize, Expr);

#[derive(Default)]
pub(super) struct Scope {
    /// The subquery that it belongs to.
    pub frame: usize,
    /// The columns of all its relations.
    pub fields: Vec<Field>,
    /// The names that are currently visible.
    pub visible: Vec<Namespace>,
    pub relations: usize,
    /// How many slots its rows have.
    pub width: usize,
    pub clause: Clause,
    pub aggregates: Vec<Aggregate>,
    pub windows: Vec<Window>,
    pub expansions: Vec<Invocation>,
    pub named_windows: Vec<(String, super::window::Specification)>,
    pub locks: super::locking::LockClauses,
    /// The tables of its subqueries that it has to lock, each with the first field of its subquery.
    pub unlocked: Vec<(usize, crate::plan::LockTarget)>,
}

pub(super) struct Field {
    pub column: Column,
    pub slot: Option<usize>,
    /// For a column that `USING` has merged, how it is computed.
    pub merged: Option<Expr>,
    /// The fields of its table's primary key.
    pub key: Vec<usize>,
    /// Set for a column of [`Table::searched`](crate::Table::searched).
    pub language: Option<String>,
}

/// The names that one `FROM` item introduces.
#[derive(Clone, Default)]
pub(super) struct Namespace {
    pub relations: Vec<Named>,
    /// The fields that need no qualifier, in the order of `*`.
    pub fields: Vec<usize>,
}

#[derive(Clone)]
pub(super) struct Named {
    pub schema: Option<String>,
    pub name: String,
    pub fields: Vec<usize>,
    /// Whether it is a single-column function, whose relation name also refers to that column.
    pub scalar: bool,
    /// A field that is true in this relation's rows, and null where an outer join found no match.
    pub present: Option<usize>,
}

/// The clause that is being bound, and which kinds of function it allows.
#[derive(Clone, Copy, Default)]
pub(super) struct Clause {
    pub name: &'static str,
    pub aggregates: bool,
    pub windows: bool,
    pub sets: bool,
}

impl Clause {
    pub const SELECT: Self = Self { name: "SELECT", aggregates: true, windows: true, sets: true };

    pub const fn plain(name: &'static str) -> Self {
        Self { name, aggregates: false, windows: false, sets: false }
    }
}

impl Scope {
    pub fn new_slot(&mut self) -> usize {
        self.width += 1;
        self.width - 1
    }

    /// Adds the columns of a relation, and returns its names.
    pub fn add(&mut self, name: String, columns: Vec<Column>, key: &[usize]) -> Namespace {
        let first = self.fields.len();
        let key: Vec<usize> = key.iter().map(|column| first + column).collect();
        self.fields.extend(columns.into_iter().map(|column| Field {
            column,
            slot: None,
            merged: None,
            key: key.clone(),
            language: None,
        }));
        let fields: Vec<usize> = (first..self.fields.len()).collect();
        Namespace {
            relations: vec![Named { schema: None, name, fields: fields.clone(), scalar: false, present: None }],
            fields,
        }
    }

    /// Returns the field with this name among `fields`.
    pub fn find<'a>(&self, fields: impl IntoIterator<Item = &'a usize>, name: &str) -> Result<Option<usize>> {
        let mut found = fields.into_iter().copied().filter(|field| self.fields[*field].column.name == name);
        match (found.next(), found.next()) {
            (field, None) => Ok(field),
            _ => Err(Error::new(SqlState::AMBIGUOUS_COLUMN, format!("column reference \"{name}\" is ambiguous"))),
        }
    }

    pub fn unqualified(&self, name: &str) -> Result<Option<usize>> {
        self.find(self.visible.iter().flat_map(|namespace| &namespace.fields), name)
    }

    pub fn is_aggregate(&self, slot: usize) -> bool {
        self.aggregates.iter().any(|aggregate| aggregate.call.slot == slot)
    }

    pub fn is_window(&self, slot: usize) -> bool {
        self.windows.iter().any(|window| window.function.call.slot == slot)
    }

    pub fn is_expansion(&self, slot: usize) -> bool {
        self.expansions.iter().any(|call| call.slot == slot)
    }

    pub fn field_slots(&self) -> Vec<Option<usize>> {
        self.fields.iter().map(|field| field.slot).collect()
    }
}

impl Binder<'_> {
    pub(super) fn scope(&mut self) -> &mut Scope {
        self.scopes.last_mut().expect("expressions are bound inside a scope")
    }

    /// Runs `bind` in a new scope, and also returns the scope.
    pub(super) fn scoped<T>(
        &mut self,
        clause: Clause,
        bind: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<(T, Scope)> {
        self.scopes.push(Scope { frame: self.frames.len() - 1, clause, ..Scope::default() });
        let bound = bind(self);
        let scope = self.scopes.pop().expect("the scope was pushed above");
        bound.map(|bound| (bound, scope))
    }

    /// Binds a subquery, and also returns its captures.
    pub(super) fn framed<T>(&mut self, bind: impl FnOnce(&mut Self) -> Result<T>) -> Result<(T, Vec<Capture>)> {
        self.frames.push(Vec::new());
        let bound = bind(self);
        let captures = self.frames.pop().expect("the frame was pushed above");
        bound.map(|bound| (bound, captures))
    }

    /// Binds a subquery that may run more than once.
    pub(super) fn looped<T>(&mut self, bind: impl FnOnce(&mut Self) -> Result<T>) -> Result<(T, Vec<Capture>)> {
        self.loops += 1;
        let bound = self.framed(bind);
        self.loops -= 1;
        bound
    }

    pub(super) fn in_clause<T>(&mut self, clause: Clause, bind: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let outer = std::mem::replace(&mut self.scope().clause, clause);
        let bound = bind(self);
        self.scope().clause = outer;
        bound
    }

    /// Returns the expression through which the current subquery reads a value of the given scope.
    pub(super) fn reach(&mut self, capture: Capture) -> Expr {
        let frame = self.frames.len() - 1;
        if self.scopes[capture.0].frame == frame {
            return capture.1;
        }
        Expr::new(Op::Outer(position_or_push(&mut self.frames[frame], capture)), [])
    }

    pub(super) fn reach_all(&mut self, captures: Vec<Capture>) -> Vec<Expr> {
        captures.into_iter().map(|capture| self.reach(capture)).collect()
    }

    pub(super) fn field(&mut self, level: usize, field: usize) -> Result<Typed> {
        let scope = &mut self.scopes[level];
        let expr = scope.fields[field].merged.clone().unwrap_or_else(|| {
            let slot = scope.fields[field].slot.unwrap_or_else(|| scope.new_slot());
            Expr::slot(*scope.fields[field].slot.insert(slot))
        });
        self.count(expr.ops().count())?;
        let expr = self.reach((level, expr));
        Ok(Typed::of(expr, &self.scopes[level].fields[field].column))
    }

    /// Resolves `column`, `relation.column` or `schema.relation.column`; or `relation`, for its whole row.
    pub(super) fn column(&mut self, path: &[String]) -> Result<Typed> {
        let (name, qualifier) = path.split_last().ok_or_else(|| Error::syntax("a name is empty"))?;
        let is_system = SYSTEM_COLUMNS.contains(&name.as_str()) && self.scopes.iter().any(|it| !it.visible.is_empty());
        let missing = || match is_system {
            true => Error::unsupported(format_args!("the system column {name}")),
            false => Error::new(SqlState::UNDEFINED_COLUMN, format!("column \"{}\" does not exist", path.join("."))),
        };
        if !qualifier.is_empty() {
            let (level, relation) = self.relation(qualifier)?;
            return self.scopes[level]
                .find(&relation.fields, name)?
                .ok_or_else(missing)
                .and_then(|field| self.field(level, field));
        }
        for level in (0..self.scopes.len()).rev() {
            if let Some(field) = self.scopes[level].unqualified(name)? {
                return self.field(level, field);
            }
        }
        match self.relation(path).map_err(|_| missing())? {
            (level, Named { scalar: true, fields, .. }) => self.field(level, fields[0]),
            _ => self.whole_row(path),
        }
    }

    /// Returns the columns of `relation.*`, or of `*` if there is no qualifier.
    pub(super) fn star(&mut self, qualifier: &[String]) -> Result<Vec<(String, Typed)>> {
        let (level, mut fields) = match qualifier {
            [] if self.scope().visible.is_empty() => {
                return Err(Error::syntax("SELECT * with no tables specified is not valid"));
            }
            [] => (
                self.scopes.len() - 1,
                self.scope().visible.iter().flat_map(|namespace| namespace.fields.clone()).collect(),
            ),
            _ => self.relation(qualifier).map(|(level, relation)| (level, relation.fields))?,
        };
        fields.retain(|field| !self.scopes[level].fields[*field].column.hidden);
        fields
            .into_iter()
            .map(|field| Ok((self.scopes[level].fields[field].column.name.clone(), self.field(level, field)?)))
            .collect()
    }

    pub(super) fn whole_row(&mut self, path: &[String]) -> Result<Typed> {
        let mut row = record(self.star(path)?);
        if let (level, Named { present: Some(field), .. }) = self.relation(path)? {
            row.expr.args.push(self.field(level, field)?.expr);
        }
        Ok(row)
    }

    fn relation(&self, path: &[String]) -> Result<(usize, Named)> {
        let path = without_database(path, self.source)?;
        let is_meant = |relation: &&Named| match path {
            [name] => relation.name == *name,
            [.., schema, name] => relation.name == *name && relation.schema.as_ref() == Some(schema),
            [] => false,
        };
        let mut levels = self.scopes.iter().enumerate().rev();
        let found = levels.find_map(|(level, scope)| {
            Some((level, scope.visible.iter().flat_map(|namespace| &namespace.relations).find(is_meant)?.clone()))
        });
        found.ok_or_else(|| {
            Error::new(SqlState::UNDEFINED_TABLE, format!("missing FROM-clause entry for table \"{}\"", path.join(".")))
        })
    }
}

pub(super) fn record(fields: Vec<(String, Typed)>) -> Typed {
    let columns = fields.iter().map(|(name, typed)| typed.column(name)).collect();
    Typed::new(
        Expr::new(Op::Record(columns), fields.into_iter().map(|field| field.1.expr).collect::<Vec<_>>()),
        Type::Record,
    )
}

/// Returns the position of `item` in `list`, appending it if it is missing.
pub(super) fn position_or_push<T: PartialEq>(list: &mut Vec<T>, item: T) -> usize {
    list.iter().position(|other| *other == item).unwrap_or_else(|| {
        list.push(item);
        list.len() - 1
    })
}
