//! Binds `OVER` and `WINDOW`.

use sqlparser::ast::{self, WindowFrameBound, WindowFrameUnits};

use super::{Binder, Typed, call::sort_key, refuse, scope::Clause};
use crate::{
    Error, Order, Result, SqlState, Type, Value, identifier,
    plan::{Aggregate, Expr, FrameBound, FrameUnit, Window},
};

const KEYS: Clause = Clause { aggregates: true, ..Clause::plain("window definitions") };

/// A window without its function.
#[derive(Clone, Default)]
pub(super) struct Specification {
    keys: Vec<Typed>,
    partition_keys: usize,
    order: Vec<Order>,
    frame: Option<(FrameUnit, FrameBound, FrameBound)>,
}

impl Binder<'_> {
    pub(super) fn named_windows(&mut self, definitions: &[ast::NamedWindowDefinition]) -> Result<()> {
        for ast::NamedWindowDefinition(name, window) in definitions {
            let specification = match window {
                ast::NamedWindowExpr::NamedWindow(other) => self.named_window(other)?,
                ast::NamedWindowExpr::WindowSpec(spec) => self.in_clause(KEYS, |binder| binder.specification(spec))?,
            };
            self.scope().named_windows.push((identifier(name), specification));
        }
        Ok(())
    }

    /// Adds a window function to the scope, and returns its slot.
    pub(super) fn window(&mut self, function: Aggregate, over: &ast::WindowType) -> Result<usize> {
        let Specification { keys, partition_keys, order, frame } = match over {
            ast::WindowType::NamedWindow(name) => self.named_window(name)?,
            ast::WindowType::WindowSpec(spec) => self.in_clause(KEYS, |binder| binder.specification(spec))?,
        };
        let scope = self.scope();
        let slots: Vec<usize> = function.call.args.iter().flat_map(Expr::slots).collect();
        if !scope.clause.windows || slots.iter().any(|slot| scope.is_window(*slot)) {
            let place = if scope.clause.windows { "window functions" } else { scope.clause.name };
            return Err(Error::new(SqlState::WINDOWING_ERROR, format!("window functions are not allowed in {place}")));
        }
        refuse([(
            slots.iter().any(|slot| scope.is_expansion(*slot)),
            "a set-returning function inside a window function",
        )])?;
        let (unit, start, end) = frame.unwrap_or((FrameUnit::Range, FrameBound::Unbounded, FrameBound::Current));
        let keys = keys.into_iter().map(|key| key.expr).collect();
        let mut window = Window { function, keys, partition_keys, order, unit, start, end };
        for known in &scope.windows {
            window.function.call.slot = known.function.call.slot;
            if *known == window {
                return Ok(known.function.call.slot);
            }
        }
        window.function.call.slot = scope.new_slot();
        scope.windows.push(window);
        Ok(scope.width - 1)
    }

    fn named_window(&mut self, name: &ast::Ident) -> Result<Specification> {
        let name = identifier(name);
        let found = self.scope().named_windows.iter().find(|named| named.0 == name).map(|named| named.1.clone());
        let found =
            found.ok_or_else(|| Error::new(SqlState::UNDEFINED_OBJECT, format!("window \"{name}\" does not exist")))?;
        self.count(found.keys.iter().map(|key| key.expr.ops().count()).sum()).map(|_| found)
    }

    fn specification(&mut self, spec: &ast::WindowSpec) -> Result<Specification> {
        let mut window = spec.window_name.as_ref().map(|name| self.named_window(name)).transpose()?.unwrap_or_default();
        let ordered = window.keys.len() > window.partition_keys && !spec.order_by.is_empty();
        if spec.window_name.is_some() && (!spec.partition_by.is_empty() || ordered || window.frame.is_some()) {
            return Err(Error::new(
                SqlState::WINDOWING_ERROR,
                "a window cannot override the clauses of the one that it names",
            ));
        }
        for expr in &spec.partition_by {
            window.order.push(Order { column: window.keys.len(), descending: false, nulls_first: false });
            window.keys.push(self.settled(expr)?);
            window.partition_keys += 1;
        }
        for key in &spec.order_by {
            window.order.push(sort_key(window.keys.len(), key)?);
            window.keys.push(self.settled(&key.expr)?);
        }
        if let Some(frame) = &spec.window_frame {
            let (start, end) = (&frame.start_bound, frame.end_bound.as_ref().unwrap_or(&WindowFrameBound::CurrentRow));
            if rank(start) > rank(end) || rank(start) == 4 || rank(end) == 0 {
                return Err(Error::new(SqlState::WINDOWING_ERROR, "a frame cannot end before it starts"));
            }
            let unit = match frame.units {
                WindowFrameUnits::Rows => FrameUnit::Rows,
                WindowFrameUnits::Range => FrameUnit::Range,
                WindowFrameUnits::Groups => FrameUnit::Groups,
            };
            window.frame = Some((unit, self.frame_bound(start, unit, &window)?, self.frame_bound(end, unit, &window)?));
        }
        Ok(window)
    }

    fn frame_bound(&mut self, bound: &WindowFrameBound, unit: FrameUnit, window: &Specification) -> Result<FrameBound> {
        let (offset, preceding) = match bound {
            WindowFrameBound::CurrentRow => return Ok(FrameBound::Current),
            WindowFrameBound::Preceding(None) | WindowFrameBound::Following(None) => return Ok(FrameBound::Unbounded),
            WindowFrameBound::Preceding(Some(offset)) => (self.expr(offset)?, true),
            WindowFrameBound::Following(Some(offset)) => (self.expr(offset)?, false),
        };
        if !offset.expr.slots().is_empty() {
            return Err(Error::new(
                SqlState::INVALID_COLUMN_REFERENCE,
                "the offset of a frame must not contain variables",
            ));
        }
        let expr = match (unit, &window.keys[window.partition_keys..]) {
            (FrameUnit::Range, [key]) => {
                let backwards = preceding != window.order[window.partition_keys].descending;
                self.range_bound(key, if backwards { "-" } else { "+" }, offset)?
            }
            (FrameUnit::Range, _) => {
                return Err(Error::new(
                    SqlState::WINDOWING_ERROR,
                    "RANGE with an offset requires exactly one ORDER BY column",
                ));
            }
            _ => self.expect(offset, Type::Int8, "ROWS")?,
        };
        Ok(if preceding { FrameBound::Preceding(expr) } else { FrameBound::Following(expr) })
    }

    /// Returns the key of the current row, moved by an offset, in the key's own representation.
    fn range_bound(&mut self, key: &Typed, operator: &str, offset: Typed) -> Result<Expr> {
        let ty = match key.ty {
            ty if ty.is_integer() => Type::Int8,
            Type::Float4 => Type::Float8,
            ty if ty.is_number() => ty,
            _ => Type::Interval,
        };
        let offset = Typed::new(self.expect(offset, ty, "RANGE")?, ty);
        let is_valid =
            |value: &Value| !value.is_null() && !value.to_text(ty, self.source).is_ok_and(|text| text.starts_with('-'));
        if !offset.expr.as_constant().is_none_or(is_valid) {
            return Err(Error::new(
                SqlState::INVALID_PRECEDING_OR_FOLLOWING_SIZE,
                "a frame offset must not be negative or null",
            ));
        }
        let operands = vec![self.duplicate(key)?, offset];
        let moved = self.call(operator, operands)?;
        if key.ty == Type::Date { self.coerce(moved, Type::Date) } else { Ok(moved.expr) }
    }
}

fn rank(bound: &WindowFrameBound) -> u8 {
    match bound {
        WindowFrameBound::Preceding(None) => 0,
        WindowFrameBound::Preceding(Some(_)) => 1,
        WindowFrameBound::CurrentRow => 2,
        WindowFrameBound::Following(Some(_)) => 3,
        WindowFrameBound::Following(None) => 4,
    }
}
