//! Finds where a continuous backup that is already in its folder goes on.

use super::successor::Successor;
use super::{Follower, Log, Notice};
use crate::archive::{Generation, LogEnd, LogWriter, Span};
use crate::recovery_point::{missing_logs, timestamp};
use crate::{Encryption, Error, ErrorKind, Result};
use vivarium_storage::runtime::sometimes;

impl<E: Encryption> Follower<E> {
    /// Opens the log with the newest moment, if it can be continued, and a later one that has yet to catch up.
    ///
    /// # Errors
    /// A failure of the folder, or one that was written with other encryption options.
    pub fn resume(&mut self) -> Result<()> {
        self.notices.extend(missing_logs(&self.dir)?.into_iter().map(Notice::Warning));
        let mut generations = Generation::list(&self.dir)?;
        let Some(mut generation) = generations.pop() else { return Ok(()) };
        let mut end = LogEnd::read(&generation)?;
        if end.log.manifest.recipients != self.encryption.digest() {
            let message = format!(
                "{} was started with different encryption options. Pass the same recipients as before, or choose \
                 another directory.",
                self.dir.display()
            );
            return Err(Error::new(ErrorKind::Usage, message));
        }
        self.holder = end.log.manifest.holder;
        self.newest = Some(generation.clone());
        let mut faults = Vec::new();
        if let Some(further) = further_than(&Span::of(&generation, &end.log), &generations)? {
            match fault(&generation, &end)? {
                None => self.successor = Successor::CatchingUp(Box::new(open(&generation, end)?)),
                Some(fault) => faults.push(fault),
            }
            end = LogEnd::read(&further)?;
            generation = further;
        }
        self.contested = generation.contested()?;
        let span = Span::of(&generation, &end.log);
        match fault(&generation, &end)? {
            None => {
                sometimes("a continuous backup resumes its log");
                self.notices.extend(faults.into_iter().map(|fault| Notice::Warning(format!("Warning: {fault}"))));
                self.inform(format!("Resuming {} after {}.", generation.log().display(), timestamp(span.through())));
            }
            Some(fault) => {
                faults.push(fault);
                let since = if end.damage.is_some() { span.through() } else { span.begins() };
                self.report_gap(since, &faults.join(" "));
                self.damage = faults.pop();
            }
        }
        if end.damage.is_some() {
            self.ended = Some(span);
            self.successor = Successor::None;
        } else {
            self.log = Some(open(&generation, end)?);
        }
        Ok(())
    }
}

/// The earlier generation that reaches furthest beyond the newest, if that has not caught up.
fn further_than(newest: &Span, earlier: &[Generation]) -> Result<Option<Generation>> {
    if !newest.last.has_more {
        return Ok(None);
    }
    let spans = Span::reaching(earlier, newest.through())?;
    let furthest = spans.iter().fold(newest, |best, span| if span.reaches_beyond(best) { span } else { best });
    Ok((furthest.generation != newest.generation).then(|| furthest.generation.clone()))
}

/// Why commits that are added to a log could not be restored.
fn fault(generation: &Generation, end: &LogEnd) -> Result<Option<String>> {
    if let Some(damage) = &end.damage {
        return Ok(Some(damage.message.clone()));
    }
    let has_snapshot = generation.has_snapshot(end.log.manifest.checksum)?;
    Ok((!has_snapshot).then(|| format!("{} is missing or corrupt.", generation.snapshot().display())))
}

fn open(generation: &Generation, end: LogEnd) -> Result<Log> {
    Ok(Log { opened: Span::of(generation, &end.log), writer: LogWriter::resume(&generation.log(), end.log)? })
}
