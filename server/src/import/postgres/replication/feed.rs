//! The two ways to the source's log: a connection of our own, which streams, and psql, which signs in wherever libpq can.

use super::connection::Connection;
use super::poll::Poll;
use super::stream::Stream;
use super::transaction::Transaction;
use crate::import::postgres::psql::{Psql, unexpected};
use crate::terminal::CliError;
use std::collections::BTreeSet;
use std::time::Instant;
use vivarium_sql::dump::{Lsn, Name};

/// A session that takes replication commands.
pub enum Session<'a> {
    /// One that will stream.
    Own(&'a mut Connection),
    /// The follower's.
    Psql(&'a mut Psql),
}

/// A slot that is being read. The functions that take the follower's psql fail if either connection does.
pub enum Feed {
    /// Its changes are in the source's encoding.
    Stream(Stream),
    /// Its changes are in UTF-8.
    Poll(Poll),
}

impl Session<'_> {
    /// The system identifier, the timeline, the end of the log, and the database.
    pub fn identify(&mut self) -> Result<[String; 4], CliError> {
        let mut rows = match self {
            Session::Own(connection) => connection.query("IDENTIFY_SYSTEM")?,
            Session::Psql(psql) => psql.command("IDENTIFY_SYSTEM")?,
        };
        rows.pop().ok_or_else(|| unexpected("no system"))
    }

    /// The text of a timeline's history file.
    pub fn timeline_history(&mut self, timeline: u32) -> Result<String, CliError> {
        let command = format!("TIMELINE_HISTORY {timeline}");
        match self {
            Session::Own(connection) => {
                let [_, file] = connection.query(&command)?.pop().unwrap_or_default();
                Ok(file)
            }
            Session::Psql(psql) => {
                let mut row = String::new();
                psql.each_line(&command, |line| {
                    row.push_str(&String::from_utf8_lossy(line));
                    row.push('\n');
                    Ok(())
                })?;
                Ok(row.split_once('\t').unwrap_or_default().1.to_owned())
            }
        }
    }
}

impl Feed {
    /// Every transaction that ends here or before was returned.
    pub fn received(&self) -> Lsn {
        match self {
            Feed::Stream(stream) => stream.received(),
            Feed::Poll(poll) => poll.received,
        }
    }

    /// The transactions that arrive by about the deadline. Changes of `ignored` tables are dropped.
    pub fn read(
        &mut self,
        psql: &mut Psql,
        deadline: Instant,
        ignored: &BTreeSet<Name>,
    ) -> Result<Vec<Transaction<Vec<u8>>>, CliError> {
        match self {
            Feed::Stream(stream) => stream.read(deadline, ignored),
            Feed::Poll(poll) => poll.read(psql, deadline, ignored),
        }
    }

    /// Lets the source forget the changes up to here.
    pub fn confirm(&mut self, applied: Lsn) -> Result<(), CliError> {
        match self {
            Feed::Stream(stream) => stream.confirm(applied)?,
            Feed::Poll(poll) => poll.confirm(applied),
        }
        Ok(())
    }

    /// Returns when the source has taken the confirmations, and has released the slot.
    pub fn close(self, psql: &mut Psql) -> Result<(), CliError> {
        match self {
            Feed::Stream(stream) => stream.close(),
            Feed::Poll(mut poll) => poll.advance(psql),
        }
    }
}
