//! The elements and the predicate of an index, and the fields that are stored for them.
//!
//! A unique index stores each expression in a hidden computed field, and its predicate in one that is null where the
//! predicate does not hold: nulls never collide. Another index stores, for all rows, the columns that its predicate
//! fixes, and then its leading columns.

use super::formula::{Formula, read_names};
use super::index::{ELEMENTS_MAX, NewIndex, column_names};
use super::index_method::{GIN, UNORDERED, no_default_class, operator_class};
use super::schema::{Schema, texts};
use crate::tables::deparse::{self, Deparsed, SqlText};
use crate::tables::{IndexElement, IndexKind};
use sqlparser::ast::{Expr, IndexColumn, OrderBySort};
use vivarium_schema::sdl::outline::Directive;
use vivarium_sql_engine::{Error, Result, SqlState, Type, hint, identifier, object_name};

/// An index whose names are resolved.
pub(super) struct IndexParts {
    /// Each element, with its type.
    elements: Vec<(Expr, Type)>,
    /// What follows each element.
    pub(super) options: Vec<String>,
    /// What each element contributes to a chosen name.
    pub(super) labels: Vec<String>,
    pub(super) predicate: Option<Expr>,
    /// The columns that it reads. For an index over columns they are its elements, in their order.
    pub(super) columns: Vec<String>,
}

impl IndexParts {
    pub(super) fn is_over_columns(&self) -> bool {
        self.predicate.is_none() && self.leading_columns().len() == self.elements.len()
    }

    /// The SQL of the elements.
    pub(super) fn sources(&self) -> Vec<String> {
        self.elements.iter().map(|(expr, _)| deparse::source_of(expr)).collect()
    }

    fn leading_columns(&self) -> Vec<String> {
        self.elements.iter().map_while(|(expr, _)| column_of(expr)).collect()
    }
}

impl Schema {
    pub(super) fn index_parts(&self, table: &str, new: &NewIndex<'_>) -> Result<IndexParts> {
        if new.is_constraint {
            column_names(new.elements)?;
        }
        let (elements, labels, columns) = Default::default();
        let mut parts = IndexParts { elements, options: Vec::new(), labels, predicate: None, columns };
        let mut read = Vec::new();
        for element in new.elements {
            let is_gin = new.method == Some(GIN);
            let advise = |error: Error| if is_gin { error.with_hint(hint::TEXT_SEARCH) } else { error };
            let (expr, shown) = self.index_expression(table, &element.column.expr, "expression").map_err(advise)?;
            let options = match new.method.filter(|method| UNORDERED.contains(method)) {
                Some(method) => operator_class(method, class_of(element)?.as_deref(), shown.ty())?,
                None => options(element, shown.ty())?,
            };
            if new.is_constraint && !options.is_empty() {
                return Err(Error::syntax("a constraint has no operator class and no order"));
            }
            let (label, mut number) = (shown.label(), 0_usize..);
            let mut candidates = number.by_ref().map(|at| if at == 0 { label.clone() } else { format!("{label}{at}") });
            let free = candidates.find(|name| !parts.labels.contains(name));
            parts.labels.extend(free);
            parts.options.push(options);
            parts.elements.push((expr, shown.ty()));
            read.extend(shown.columns);
        }
        if let Some(predicate) = new.predicate {
            let (expr, shown) = self.index_expression(table, predicate, "predicate")?;
            if shown.ty() != Type::Bool {
                return Err(Error::new(SqlState::DATATYPE_MISMATCH, "argument of WHERE must be type boolean"));
            }
            parts.predicate = Some(expr);
            read.extend(shown.columns);
        }
        let is_over_columns = parts.is_over_columns();
        for name in read.into_iter().map(|at| &self.tables[table].columns[at].sql.name) {
            if is_over_columns || !parts.columns.contains(name) {
                parts.columns.push(name.clone());
            }
        }
        Ok(parts)
    }

    /// The fields of the stored index. It adds those that a unique index has to compute.
    pub(super) fn stored_paths(
        &mut self,
        table: &str,
        name: &str,
        parts: &IndexParts,
        kind: IndexKind,
    ) -> Result<Vec<String>> {
        if kind == IndexKind::Plain {
            return Ok(self.plain_paths(table, name, parts));
        }
        let columns = Vec::from_iter(parts.elements.iter().filter_map(|(expr, _)| column_of(expr)));
        let mut paths = self.index_paths(table, &columns, kind)?;
        let refusal = |error: Error| match error.code {
            SqlState::FEATURE_NOT_SUPPORTED => Error { message: "this unique index is not supported".into(), ..error },
            _ => error,
        };
        for (expr, ty) in parts.elements.iter().filter(|(expr, _)| column_of(expr).is_none()) {
            let formula = self.index_formula(table, expr).map_err(refusal)?;
            paths.push(self.add_formula(table, name, *ty, formula).map_err(refusal)?);
        }
        if let Some(predicate) = &parts.predicate {
            let mut formula = self.index_formula(table, predicate).map_err(refusal)?;
            formula.text = format!("if({}, true, null)", formula.text);
            paths.push(self.add_formula(table, name, Type::Bool, formula).map_err(refusal)?);
        }
        if paths.len() > ELEMENTS_MAX {
            return Err(Error::new(SqlState::TOO_MANY_COLUMNS, format!("a key has at most {ELEMENTS_MAX} columns")));
        }
        Ok(paths)
    }

    /// The fields of an index that is not unique. A notice says what it cannot serve.
    fn plain_paths(&mut self, table: &str, name: &str, parts: &IndexParts) -> Vec<String> {
        let leading = parts.leading_columns();
        let mut columns = parts.predicate.as_ref().map(|it| self.fixed_columns(table, it)).unwrap_or_default();
        let fixed = columns.len();
        // The index's own columns must still fit.
        columns.truncate(ELEMENTS_MAX.saturating_sub(leading.len()));
        columns.extend(Vec::from_iter(leading.iter().filter(|column| !columns.contains(column)).cloned()));
        if leading.is_empty() {
            self.notices.push(format!("the expressions of index \"{name}\" speed up no query: only a unique one's do"));
        } else if fixed == 0 && parts.predicate.as_ref().is_some_and(|it| !matches!(it, Expr::IsNotNull(_))) {
            self.notices.push(format!(
                "the condition of index \"{name}\" speeds up no query: that takes a boolean column, or =, IN or IS NULL \
                 on a column with short values"
            ));
        }
        let mut prefixes =
            (1..=columns.len()).rev().map(|it| self.index_paths(table, &columns[..it], IndexKind::Plain));
        prefixes.find_map(Result::ok).unwrap_or_default()
    }

    /// Checks the SQL of an index's directive after a column has got another type.
    pub(super) fn refit_expressions(&self, table: &str, directive: &Directive) -> Result<()> {
        let refusal = || Error::unsupported("this type under an index").with_hint("Drop the index first.");
        let method = texts(directive.argument("using")).pop().filter(|it| UNORDERED.contains(&it.as_str()));
        let classes = texts(directive.argument("options"));
        for argument in ["expressions", "predicate"] {
            for (at, source) in texts(directive.argument(argument)).iter().enumerate() {
                let shown = deparse::parse_expression(source).and_then(|expr| self.deparse(table, &expr));
                let ty = shown.ok_or_else(refusal)?.ty();
                if let Some(method) = method.as_ref().filter(|_| argument == "expressions") {
                    operator_class(method, classes.get(at).map(String::as_str).filter(|it| !it.is_empty()), ty)?;
                }
            }
        }
        self.probe_formulas(table, &texts(directive.argument("fields"))).map_err(|detail| refusal().with_detail(detail))
    }

    /// Fails unless the SDL still takes the formulas among the fields of an index.
    fn probe_formulas(&self, table: &str, fields: &[String]) -> Result<(), String> {
        let item = self.table_definition(table);
        for member in item.members.iter().filter(|it| fields.contains(&it.name) && it.directive("hidden").is_some()) {
            let Some(formula) = texts(member.argument("computed", "expr")).pop() else { continue };
            let read = Vec::from_iter(read_names(&formula).map(str::to_owned));
            self.probe(table, &read, |item| item.push(member.clone()))?;
        }
        Ok(())
    }

    /// An index is not declared again when a foreign key is dropped, so its formulas read no reference.
    fn index_formula(&self, table: &str, expr: &Expr) -> Result<Formula> {
        let formula = self.formula(table, expr)?;
        if formula.references.is_empty() {
            return Ok(formula);
        }
        Err(Error::unsupported("this expression").with_detail("It reads a foreign key."))
    }

    fn index_expression(&self, table: &str, expr: &Expr, role: &str) -> Result<(Expr, Deparsed)> {
        let expr = self.own_expression(table, expr)?;
        let shown = self.deparse(table, &expr).ok_or_else(|| Error::unsupported(format_args!("this index {role}")))?;
        if shown.is_mutable {
            let message = format!("functions in index {role} must be marked IMMUTABLE");
            return Err(Error::new(SqlState::INVALID_OBJECT_DEFINITION, message));
        }
        Ok((expr, shown))
    }

    /// An expression over a table's columns, without the table's name and the outermost parentheses.
    pub(super) fn own_expression(&self, table: &str, expr: &Expr) -> Result<Expr> {
        let mut own = super::check::unnested(expr).clone();
        for column in deparse::columns_mut(&mut own) {
            if let Expr::CompoundIdentifier(path) = column
                && let [.., owner, name] = &path[..]
            {
                let (owner, name) = (identifier(owner), name.clone());
                if owner != crate::tables::names::split(table).1 {
                    let message = format!("missing FROM-clause entry for table \"{owner}\"");
                    return Err(Error::new(SqlState::UNDEFINED_TABLE, message));
                }
                *column = Expr::Identifier(name);
            }
            column_of(column).map(|name| self.column(table, &name)).transpose()?;
        }
        Ok(own)
    }

    pub(super) fn deparse(&self, table: &str, expr: &Expr) -> Option<Deparsed> {
        let columns = Vec::from_iter(self.tables[table].columns.iter().map(|slot| slot.sql.clone()));
        deparse::deparse(expr, deparse::Names { columns: &columns, type_name: &Type::with_modifier })
    }
}

fn column_of(expr: &Expr) -> Option<String> {
    if let Expr::Identifier(name) = expr { Some(identifier(name)) } else { None }
}

/// The operator class and the order of an element, without the defaults. Texts sort by their bytes in every class.
fn options(element: &IndexColumn, ty: Type) -> Result<String> {
    if ty.is_vector() {
        return Err(Error::unsupported("an ordered index or a key of vectors").with_hint("Use USING hnsw."));
    }
    if ty == Type::Json || ty.is_spatial() {
        return Err(no_default_class(ty));
    }
    let class = class_of(element)?;
    let is_text = matches!(ty, Type::Text | Type::Varchar);
    let operator_class = match class.as_deref().map(|class| class.strip_suffix("_ops").unwrap_or_default()) {
        None => None,
        Some("text" | "enum") if is_text => None,
        Some("array") if ty.element().is_some() => None,
        Some("text_pattern" | "varchar_pattern" | "varchar" | "bpchar_pattern") if is_text => class.clone(),
        Some("bpchar_pattern") if ty == Type::Bpchar => class.clone(),
        Some(stem) if stem == ty.name() => None,
        Some(_) => {
            let class = class.as_deref().unwrap_or_default();
            return Err(Error::unsupported(format_args!("operator class \"{class}\" for type {ty}")));
        }
    };
    let descending = match element.column.options.sort {
        Some(OrderBySort::Using(_)) => return Err(Error::syntax("an index has no USING for an element")),
        Some(OrderBySort::Desc) => true,
        Some(OrderBySort::Asc) | None => false,
    };
    let nulls_first = element.column.options.nulls_first.unwrap_or(descending);
    let shown = IndexElement { column: None, text: SqlText::default(), operator_class, descending, nulls_first };
    Ok(shown.options().trim_start().to_owned())
}

pub(super) fn class_of(element: &IndexColumn) -> Result<Option<String>> {
    Ok(element.operator_class.as_ref().map(object_name).transpose()?.and_then(|mut path| path.pop()))
}
