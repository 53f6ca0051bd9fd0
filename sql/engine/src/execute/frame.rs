//! An aggregate over a window frame that moves forward. Where partial results can be merged exactly, each row is added
//! twice at most, however wide the frames are.

use std::ops::Range;

use super::{Context, Reservation};
use crate::{
    Result, Row, Value,
    function::{Accumulator, Callee},
};

pub(super) struct MovingAggregate<'a> {
    context: &'a Context,
    callee: &'a Callee,
    /// The last frame.
    covered: Range<usize>,
    /// The aggregates from each of the frame's first rows up to where `back` begins. That of the first row is last.
    front: Vec<Accumulator>,
    /// The aggregate of the rest of the frame.
    back: Accumulator,
    result: Option<Value>,
    memory: Reservation,
}

impl<'a> MovingAggregate<'a> {
    pub fn new(context: &'a Context, callee: &'a Callee) -> Self {
        let (front, back, memory) = (Vec::new(), Accumulator::default(), context.reserve());
        Self { context, callee, covered: 0..0, front, back, result: None, memory }
    }

    /// Returns the aggregate of a frame, given the operands of each row that its `FILTER` keeps.
    pub fn over(&mut self, frame: Range<usize>, operands: &[Option<Row>]) -> Result<Value> {
        if let Some(result) = self.result.as_ref().filter(|_| frame == self.covered) {
            return Ok(result.clone());
        }
        let dropped = frame.start.checked_sub(self.covered.start).filter(|_| frame.end >= self.covered.end);
        match dropped.and_then(|dropped| self.front.len().checked_sub(dropped)) {
            Some(kept) => self.front.truncate(kept),
            None => self.restart(&frame, operands)?,
        }
        for operands in operands[self.covered.end..frame.end].iter().flatten() {
            self.context.step()?;
            self.back.add(self.callee, operands, &mut self.memory)?;
        }
        self.covered = frame;
        let value = match self.front.last() {
            Some(front) => front.merged(&self.back, self.callee)?.finish(self.callee, self.context)?,
            None => self.back.finish(self.callee, self.context)?,
        };
        Ok(self.result.insert(value).clone())
    }

    /// Forgets all rows, and puts as many of the frame's into `front` as it can.
    fn restart(&mut self, frame: &Range<usize>, operands: &[Option<Row>]) -> Result<()> {
        (self.front, self.back, self.covered) = (Vec::new(), Accumulator::default(), frame.start..frame.start);
        self.memory.release();
        if !Accumulator::can_merge(self.callee) {
            return Ok(());
        }
        for operands in operands[frame.clone()].iter().rev() {
            self.context.step()?;
            self.memory.grow(size_of::<Accumulator>())?;
            let mut own = Accumulator::default();
            operands.iter().try_for_each(|operands| own.add(self.callee, operands, &mut self.memory))?;
            if let Some(later) = self.front.last() {
                own = own.merged(later, self.callee)?;
            }
            self.front.push(own);
        }
        self.covered.end = frame.end;
        Ok(())
    }
}
