//! Projections. One that only picks different slots moves their values, and copies none.

use std::sync::Arc;

use super::Env;
use crate::{Result, Row, plan::Expr};

pub(super) struct Projection {
    outputs: Arc<[Expr]>,
    moves: bool,
}

impl Projection {
    pub fn new(outputs: Arc<[Expr]>) -> Projection {
        let add = |seen: u128, output: &Expr| {
            let bit = 1_u128.checked_shl(output.as_slot()?.try_into().ok()?)?;
            (seen & bit == 0).then_some(seen | bit)
        };
        Projection { moves: outputs.iter().try_fold(0, add).is_some(), outputs }
    }

    pub fn apply(&self, env: &Env, mut row: Row) -> Result<Row> {
        if !self.moves {
            return env.evaluate_all(&self.outputs, &row);
        }
        let take = |output: &Expr| output.as_slot().map(|slot| std::mem::take(&mut row[slot])).unwrap_or_default();
        Ok(self.outputs.iter().map(take).collect())
    }
}
