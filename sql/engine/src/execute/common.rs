//! `WITH` queries. Their rows are computed lazily, so a `LIMIT` ends a recursion.

use std::{
    collections::HashSet,
    sync::{Arc, Mutex, atomic::Ordering::Relaxed},
};

use super::{Env, Pushdown, Reservation, Stream, lock};
use crate::{
    Result, Row, Value,
    plan::{Common, Expr, Recursive},
    value::are_identical,
};

/// A query that several readers share: the rows so far, and the stream of the rest.
pub(super) struct Spool {
    captured: Arc<[Value]>,
    state: Mutex<(Vec<Result<Row>>, Stream, Reservation)>,
}

impl Env {
    pub(super) fn common(&self, common: &Common, pushdown: Pushdown) -> Result<Stream> {
        if common.reads.load(Relaxed) < 2 {
            return self.open(&common.plan, &[], pushdown);
        }
        let kept = lock(&self.context.spools).get(&common.id).cloned();
        let spool = match kept.filter(|spool| are_identical(&spool.captured, &self.outer)) {
            Some(spool) => spool,
            None => {
                let state = (Vec::new(), self.open(&common.plan, &[], Pushdown::default())?, self.context.reserve());
                let spool = Arc::new(Spool { captured: self.outer.clone(), state: Mutex::new(state) });
                lock(&self.context.spools).insert(common.id, spool.clone());
                spool
            }
        };
        Ok(Stream::new((0..).map_while(move |at| {
            let (rows, rest, memory) = &mut *lock(&spool.state);
            if at == rows.len() {
                rows.push(rest.next()?.and_then(|row| memory.hold(&row).map(|()| row)));
            }
            rows.get(at).cloned()
        })))
    }

    pub fn supply(&self, common: &Common, rows: Vec<Row>) -> Result<()> {
        let mut memory = self.context.reserve();
        rows.iter().try_for_each(|row| memory.hold(row))?;
        let state = (rows.into_iter().map(Ok).collect(), Stream::new(std::iter::empty()), memory);
        let spool = Spool { captured: Arc::new([]), state: Mutex::new(state) };
        lock(&self.context.spools).insert(common.id, Arc::new(spool));
        Ok(())
    }

    pub(super) fn recursive(&self, plan: &Arc<Recursive>) -> Result<Stream> {
        let (mut current, env, plan) = (self.open(&plan.anchor, &[], Pushdown::default())?, self.clone(), plan.clone());
        let (mut seen, mut seen_memory) = (HashSet::new(), self.context.reserve());
        let (mut found, mut found_memory, mut working_memory) =
            (Vec::new(), self.context.reserve(), self.context.reserve());
        Ok(Stream::from_fn(move || {
            loop {
                match current.next().transpose()? {
                    Some(row) if plan.distinct && !seen.insert(row.clone()) => {}
                    Some(row) => {
                        if plan.distinct {
                            seen_memory.hold(&row)?;
                        }
                        found_memory.hold(&row)?;
                        found.push(Value::array(row.clone()));
                        return Ok(Some(row));
                    }
                    None if found.is_empty() => return Ok(None),
                    None => {
                        std::mem::swap(&mut found_memory, &mut working_memory);
                        found_memory.release();
                        current = env.open(&plan.step, &[Value::array(found.drain(..))], Pushdown::default())?;
                    }
                }
            }
        }))
    }

    pub(super) fn working(&self, table: &Expr, seed: &[Value]) -> Result<Stream> {
        let table = self.evaluate(table, seed)?;
        let count = table.as_array()?.items.len();
        Ok(Stream::new((0..count).map(move |at| Ok(table.as_array()?.items[at].as_array()?.items.clone()))))
    }
}
