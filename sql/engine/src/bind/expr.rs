//! Binds expressions: syntactic forms here, operators in `operator`, functions in `call`.

use sqlparser::ast::{self, AccessExpr, Expr as Ast};

use super::{
    Binder, Typed,
    coerce::comparison_type,
    refuse,
    scope::{Clause, record},
};
use crate::{
    Error, NO_MODIFIER, Numeric, Result, SqlState, Type, Value,
    error::excerpt,
    identifier, object_name,
    plan::{Expr, Op, SubqueryKind},
    value::cast::Coercion,
};

/// The protocol counts parameters in 16 bits.
const PARAMETERS_MAX: usize = 65_535;
/// The upper half of an interval's modifier, which lists its fields. The lower half is its precision.
const INTERVAL_ALL_FIELDS: i32 = 0x7fff << 16;

impl Binder<'_> {
    pub(super) fn expr(&mut self, expr: &Ast) -> Result<Typed> {
        self.nest(|binder| binder.form(expr))
    }

    pub(super) fn exprs<'e>(&mut self, exprs: impl IntoIterator<Item = &'e Ast>) -> Result<Vec<Typed>> {
        exprs.into_iter().map(|expr| self.expr(expr)).collect()
    }

    /// Binds an expression whose context implies no type.
    pub(super) fn settled(&mut self, expr: &Ast) -> Result<Typed> {
        self.expr(expr).and_then(|typed| self.settle(typed))
    }

    pub(super) fn condition(&mut self, expr: &Ast, construct: &str) -> Result<Expr> {
        self.expr(expr).and_then(|typed| self.expect(typed, Type::Bool, construct))
    }

    fn form(&mut self, expr: &Ast) -> Result<Typed> {
        match expr {
            Ast::Nested(inner) => self.expr(inner),
            Ast::Identifier(ident) => match identifier(ident) {
                name if ident.quote_style.is_some() => self.column(&[name]),
                name if name == "current_schema" || name == "current_role" => self.call(&name, Vec::new()),
                name if name == "default" => Err(Error::syntax("DEFAULT is not allowed in this context")),
                name => self.column(&[name]),
            },
            Ast::CompoundIdentifier(path) => self.column(&path.iter().map(identifier).collect::<Vec<_>>()),
            Ast::CompoundFieldAccess { root, access_chain } => self.access(root, access_chain),
            Ast::QualifiedWildcard(name, _) => self.whole_row(&object_name(name)?),
            Ast::Value(value) => self.literal(&value.value),
            Ast::TypedString(typed) => {
                let text = self.literal(&typed.value.value)?;
                match typed.data_type {
                    // Before a literal, `char` has no length of 1.
                    ast::DataType::Char(None) | ast::DataType::Character(None) => {
                        self.cast(text, (Type::Bpchar, NO_MODIFIER), Coercion::Explicit)
                    }
                    _ => self.cast_to(text, &typed.data_type),
                }
            }
            Ast::Interval(interval) => self.interval(interval),
            Ast::Cast { kind: ast::CastKind::Cast | ast::CastKind::DoubleColon, expr, data_type, format: None } => {
                let typed = match (&**expr, self.data_type(data_type)?.0) {
                    (Ast::Array(array), Type::Array(element)) => self.array(array, Some(*element))?,
                    (Ast::Array(array), ty @ (Type::Int2Vector | Type::OidVector)) => {
                        let array = self.array(array, ty.element())?;
                        Typed::new(Expr::new(Op::Cast(array.ty, ty), [array.expr]), ty)
                    }
                    _ => self.expr(expr)?,
                };
                self.cast_to(typed, data_type)
            }
            Ast::Collate { expr, collation } => {
                check_collation(collation)?;
                let typed = self.expr(expr)?;
                Ok(Typed { is_collated: true, ..self.shown(typed)? })
            }
            Ast::Array(array) => self.array(array, None),
            Ast::Tuple(items) => self.row(items),
            Ast::Case { operand, conditions, else_result, .. } => {
                self.conditional(|binder| binder.case(operand.as_deref(), conditions, else_result.as_deref()))
            }
            Ast::Subquery(query) => self.subquery(query, SubqueryKind::Scalar),
            Ast::Exists { subquery, negated } => {
                Ok(self.subquery(subquery, SubqueryKind::Exists)?.negated_if(*negated))
            }
            Ast::Function(function) => self.function(function),
            _ => self.special_call(expr).transpose().unwrap_or_else(|| self.operation(expr)),
        }
    }

    /// Binds the functions that have special syntax.
    fn special_call(&mut self, expr: &Ast) -> Result<Option<Typed>> {
        let plain = ast::CeilFloorKind::DateTimeField(ast::DateTimeField::NoDateTime);
        let one = Ast::value(ast::Value::Number("1".to_owned(), false));
        let (name, args): (_, Vec<Option<&Ast>>) = match expr {
            Ast::AtTimeZone { timestamp, time_zone } => ("timezone", vec![Some(time_zone), Some(timestamp)]),
            Ast::Ceil { expr, field } if *field == plain => ("ceil", vec![Some(expr)]),
            Ast::Floor { expr, field } if *field == plain => ("floor", vec![Some(expr)]),
            Ast::Position { expr, r#in } => ("strpos", vec![Some(r#in), Some(expr)]),
            Ast::Substring { expr, substring_from, substring_for, shorthand, .. } => {
                let from = substring_from.as_deref().or(substring_for.as_ref().map(|_| &one));
                (if *shorthand { "substr" } else { "substring" }, vec![Some(expr), from, substring_for.as_deref()])
            }
            Ast::Overlay { expr, overlay_what, overlay_from, overlay_for } => {
                ("overlay", vec![Some(expr), Some(overlay_what), Some(overlay_from), overlay_for.as_deref()])
            }
            Ast::Trim { trim_where, trim_what, expr, trim_characters } => (
                trim_function(trim_where),
                [Some(&**expr), trim_what.as_deref()]
                    .into_iter()
                    .chain(trim_characters.iter().flatten().map(Some))
                    .collect(),
            ),
            Ast::Extract { field, expr, .. } => {
                let args = vec![text(field.to_string().trim_matches(['\'', '"'])), self.expr(expr)?];
                return self.call("extract", args).map(Some);
            }
            _ => return Ok(None),
        };
        let args = self.exprs(args.into_iter().flatten())?;
        self.call(name, args).map(Some)
    }

    fn literal(&mut self, value: &ast::Value) -> Result<Typed> {
        use ast::Value as V;
        Ok(match value {
            V::Null => Typed::new(Expr::constant(Value::Null), Type::Unknown),
            V::Boolean(bool) => Typed::new(Expr::constant(*bool), Type::Bool),
            V::Number(digits, false) => self.number(digits)?,
            V::SingleQuotedString(string)
            | V::EscapedStringLiteral(string)
            | V::UnicodeStringLiteral(string)
            | V::NationalStringLiteral(string)
            | V::DollarQuotedString(ast::DollarQuotedString { value: string, .. }) => {
                if string.contains('\0') {
                    return Err(Error::new(
                        SqlState::CHARACTER_NOT_IN_REPERTOIRE,
                        "a text cannot hold the character 0x00",
                    ));
                }
                text(string)
            }
            V::Placeholder(name) => {
                let number = name
                    .strip_prefix('$')
                    .and_then(|digits| digits.parse().ok())
                    .filter(|number| (1..=PARAMETERS_MAX).contains(number));
                let number = number.ok_or_else(|| {
                    Error::new(SqlState::UNDEFINED_PARAMETER, format!("there is no parameter {}", excerpt(name)))
                })?;
                self.parameters.resize(self.parameters.len().max(number), Type::Unknown);
                Typed::new(Expr::new(Op::Parameter(number - 1), []), self.parameters[number - 1])
            }
            other => return Err(Error::unsupported(format_args!("the literal {}", excerpt(other)))),
        })
    }

    pub(super) fn number(&mut self, digits: &str) -> Result<Typed> {
        let typed = match digits.parse::<i64>() {
            Ok(int) => {
                Typed::new(Expr::constant(int), if i32::try_from(int).is_ok() { Type::Int4 } else { Type::Int8 })
            }
            Err(_) => Typed::new(Expr::constant(digits.parse::<Numeric>()?), Type::Numeric),
        };
        self.weigh(&typed.expr).map(|()| typed)
    }

    fn interval(&mut self, interval: &ast::Interval) -> Result<Typed> {
        let ast::Interval { value, leading_field, leading_precision, last_field, fractional_seconds_precision } =
            interval;
        let mut typed = self.expr(value)?;
        let number = typed.expr.as_constant().and_then(|value| value.as_text().ok()?.trim().parse::<i64>().ok());
        let qualified = leading_precision.is_some() || last_field.is_some() || fractional_seconds_precision.is_some();
        refuse([(
            qualified || (leading_field.is_some() && number.is_none()),
            "an interval with fields, other than INTERVAL '3' DAY,",
        )])?;
        if let (Some(unit), Some(number)) = (leading_field, number) {
            typed = text(&format!("{number} {unit}"));
        }
        self.cast(typed, (Type::Interval, NO_MODIFIER), Coercion::Explicit)
    }

    fn data_type(&self, data_type: &ast::DataType) -> Result<(Type, i32)> {
        if let ast::DataType::Custom(name, modifiers) = data_type
            && name.0.len() > 2
        {
            self.local_name(name)?;
            return self.data_type(&ast::DataType::Custom(ast::ObjectName(name.0[1..].to_vec()), modifiers.clone()));
        }
        let hosted = |data_type: &ast::DataType| match data_type {
            ast::DataType::Custom(name, _) => {
                let path = self.local_name(name).ok()?;
                let (name, schemas) = path.split_last()?;
                self.source.named_type(schemas.last().map(String::as_str), name)
            }
            _ => None,
        };
        if let ast::DataType::Interval { fields: None, precision: Some(places) } = data_type {
            return Ok((Type::Interval, INTERVAL_ALL_FIELDS | (*places).min(6) as i32));
        }
        let is_shadowed = |ty: Type| ty.yields_its_name().then(|| hosted(data_type)).flatten();
        let own = Type::from_ast(data_type).map(|own| is_shadowed(own.0).map_or(own, |ty| (ty, NO_MODIFIER)));
        own.or_else(|error| {
            let ty = match data_type {
                ast::DataType::Array(ast::ArrayElemTypeDef::SquareBracket(element, _)) => {
                    hosted(element).and_then(Type::array)
                }
                _ => hosted(data_type),
            };
            match ty {
                None if self.names_table(data_type) => Err(Error::unsupported("the row type of a table")),
                _ => ty.map(|ty| (ty, NO_MODIFIER)).ok_or(error),
            }
        })
    }

    fn names_table(&self, data_type: &ast::DataType) -> bool {
        let ast::DataType::Custom(name, _) = data_type else { return false };
        let path = self.local_name(name).unwrap_or_default();
        let Some((name, schemas)) = path.split_last() else { return false };
        matches!(self.source.table(schemas.last().map(String::as_str), name), Ok(Some(_)))
    }

    fn cast_to(&mut self, typed: Typed, data_type: &ast::DataType) -> Result<Typed> {
        self.cast(typed, self.data_type(data_type)?, Coercion::Explicit)
    }

    fn array(&mut self, array: &ast::Array, element: Option<Type>) -> Result<Typed> {
        let items = self.exprs(&array.elem)?;
        refuse([(items.iter().any(|item| item.ty.element().is_some()), "an array of several dimensions")])?;
        let (items, element) = match element {
            Some(element) => {
                (items.into_iter().map(|item| self.coerce(item, element)).collect::<Result<_>>()?, element)
            }
            None if items.is_empty() => {
                return Err(Error::new(SqlState::INDETERMINATE_DATATYPE, "cannot determine type of empty array")
                    .with_hint("Cast it: ARRAY[]::integer[]."));
            }
            None => self.unify(items, "ARRAY")?,
        };
        let constants: Option<Vec<Value>> = items.iter().map(|item: &Expr| item.as_constant().cloned()).collect();
        let expr = constants.map_or_else(|| Expr::new(Op::Array, items), |items| Expr::constant(Value::array(items)));
        Ok(Typed::new(expr, element.array_or_error()?))
    }

    pub(super) fn row<'e>(&mut self, items: impl IntoIterator<Item = &'e Ast>) -> Result<Typed> {
        let fields = items.into_iter().zip(1..).map(|(item, number)| Ok((format!("f{number}"), self.settled(item)?)));
        fields.collect::<Result<_>>().map(record)
    }

    /// Binds `CASE` or `COALESCE`. Set-returning calls are rejected inside, because their branches could not be
    /// skipped.
    pub(super) fn conditional<T>(&mut self, bind: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let clause = self.scope().clause;
        self.in_clause(
            if clause.sets { Clause { name: "CASE or COALESCE", sets: false, ..clause } } else { clause },
            bind,
        )
    }

    fn case(&mut self, operand: Option<&Ast>, branches: &[ast::CaseWhen], otherwise: Option<&Ast>) -> Result<Typed> {
        let conditions = branches.iter().map(|branch| &branch.condition);
        let mut tests: Vec<Expr> = if operand.is_some() {
            let values = self.exprs(operand.into_iter().chain(conditions))?;
            let ty = comparison_type(&values.iter().map(|value| value.ty).collect::<Vec<_>>(), "=")?;
            values.into_iter().map(|value| self.comparable(value, ty)).collect::<Result<_>>()?
        } else {
            conditions.map(|condition| self.condition(condition, "CASE/WHEN")).collect::<Result<_>>()?
        };
        // PostgreSQL considers the type of ELSE first.
        let results = self.exprs(otherwise.into_iter().chain(branches.iter().map(|branch| &branch.result)))?;
        let (mut results, ty) = self.unify_results(results, "CASE")?;
        let otherwise = otherwise.map(|_| results.remove(0));
        let mut args: Vec<Expr> = operand.map(|_| tests.remove(0)).into_iter().collect();
        args.extend(tests.into_iter().zip(results).flat_map(<[Expr; 2]>::from).chain(otherwise));
        Ok(Typed::new(Expr::new(if operand.is_some() { Op::Switch } else { Op::Case }, args), ty))
    }

    /// Binds subscripts and fields, which follow a column's name or a parenthesis.
    fn access(&mut self, root: &Ast, chain: &[AccessExpr]) -> Result<Typed> {
        let name = |access: &AccessExpr| {
            if let AccessExpr::Dot(Ast::Identifier(ident)) = access { Some(identifier(ident)) } else { None }
        };
        let (mut typed, chain) = match root {
            Ast::Identifier(first) => {
                let path: Vec<String> = [identifier(first)].into_iter().chain(chain.iter().map_while(name)).collect();
                (self.column(&path)?, &chain[path.len() - 1..])
            }
            _ => (self.expr(root)?, chain),
        };
        refuse([(chain.len() > 32, "a chain of more than 32 subscripts")])?;
        for access in chain {
            typed = match (access, name(access)) {
                (_, Some(name)) => {
                    let field = fields(typed)?.into_iter().find(|field| field.0 == name);
                    field
                        .ok_or_else(|| {
                            Error::new(SqlState::UNDEFINED_COLUMN, format!("the record has no field \"{name}\""))
                        })?
                        .1
                }
                (AccessExpr::Subscript(subscript), _) => self.subscript(typed, subscript)?,
                _ => return Err(Error::syntax("the name of a field must follow a period")),
            };
        }
        Ok(typed)
    }

    fn subscript(&mut self, typed: Typed, subscript: &ast::Subscript) -> Result<Typed> {
        let mut bound = |expr: Option<&Ast>, default: i32| {
            let typed = expr.map_or(Ok(Typed::new(Expr::constant(default), Type::Int4)), |expr| self.expr(expr))?;
            Ok(Typed::new(self.expect(typed, Type::Int4, "a subscript")?, Type::Int4))
        };
        let (name, args) = match subscript {
            ast::Subscript::Index { index } if typed.ty == Type::Jsonb => ("[]", vec![typed, self.expr(index)?]),
            ast::Subscript::Index { index } if typed.ty == Type::Name => {
                ("name[]", vec![typed, bound(Some(index), 0)?])
            }
            ast::Subscript::Index { index } if typed.ty == Type::Point => ("[]", vec![typed, bound(Some(index), 0)?]),
            _ if typed.ty.element().is_none() => {
                return Err(Error::new(SqlState::DATATYPE_MISMATCH, format!("cannot subscript type {}", typed.ty)));
            }
            ast::Subscript::Index { index } => ("[]", vec![typed, bound(Some(index), 0)?]),
            ast::Subscript::Slice { lower_bound, upper_bound, stride: None } => {
                ("[:]", vec![typed, bound(lower_bound.as_ref(), i32::MIN)?, bound(upper_bound.as_ref(), i32::MAX)?])
            }
            _ => return Err(Error::syntax("a slice has no stride")),
        };
        self.call(name, args)
    }
}

impl Typed {
    pub(super) fn negated_if(self, negated: bool) -> Self {
        if negated { Typed::new(self.expr.not(), Type::Bool) } else { self }
    }
}

/// Returns the fields of a record whose columns are known before it is computed.
pub(super) fn fields(typed: Typed) -> Result<Vec<(String, Typed)>> {
    match (&typed.expr.op, typed.ty) {
        (Op::Record(columns), _) => Ok(columns
            .iter()
            .zip(typed.expr.args)
            .map(|(column, expr)| (column.name.clone(), Typed::of(expr, column)))
            .collect()),
        (_, Type::Numbered(element)) => {
            let field =
                |at, name: &str, ty| (name.to_owned(), Typed::new(Expr::new(Op::Field(at), [typed.expr.clone()]), ty));
            Ok(vec![field(0, "x", *element), field(1, "n", Type::Int4)])
        }
        (_, Type::Record) => {
            Err(Error::unsupported("a field of a computed record").with_hint("Call the function in FROM."))
        }
        (_, ty) => Err(Error::new(SqlState::WRONG_OBJECT_TYPE, format!("type {ty} has no fields"))),
    }
}

/// Accepts the collations that sort texts by their bytes.
///
/// # Errors
/// 0A000 for any other.
pub fn check_collation(name: &ast::ObjectName) -> Result<()> {
    match object_name(name)?.last().map(String::as_str) {
        Some("default" | "C" | "POSIX" | "ucs_basic") => Ok(()),
        _ => Err(Error::unsupported(format_args!("collation {name}")).with_hint(crate::hint::COLLATIONS)),
    }
}

pub(super) fn trim_function(side: &Option<ast::TrimWhereField>) -> &'static str {
    match side {
        Some(ast::TrimWhereField::Leading) => "ltrim",
        Some(ast::TrimWhereField::Trailing) => "rtrim",
        _ => "btrim",
    }
}

fn text(string: &str) -> Typed {
    Typed::new(Expr::constant(string), Type::Unknown)
}
