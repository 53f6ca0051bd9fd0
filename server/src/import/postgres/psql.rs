//! A session with PostgreSQL, through one `psql`. An error ends it.

use super::program::Program;
use super::settings;
use super::url::DatabaseUrl;
use crate::terminal::{CliError, Exit};
use std::io::{BufRead, BufReader, Read, Write};
use std::os::unix::process::CommandExt;
use std::process::{ChildStdin, ChildStdout, Command, Stdio};
use vivarium_sql::dump::ITEM_BYTES_MAX;
use vivarium_sql::dump::copy::{self, Cells};

/// A session.
pub struct Psql {
    program: Program,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
}

impl Psql {
    /// Connects. The session has its own process group, so that it survives Ctrl-C; it exits when its input closes.
    ///
    /// # Errors
    /// When psql cannot be run. A connection failure is reported by the first statement.
    pub fn connect(url: &DatabaseUrl) -> Result<Psql, CliError> {
        Psql::start(Program::connecting("psql", url).process_group(0))
    }

    /// As [`Psql::connect`], with a follower's [`settings`]. It is a replication session, because a pooler either refuses
    /// one or gives it a server of its own, so that its settings and its lock stay with it.
    pub fn for_follower(url: &DatabaseUrl) -> Result<Psql, CliError> {
        Psql::start(Program::connecting("psql", &url.for_replication()).process_group(0))?.established()
    }

    /// As [`Psql::for_follower`], but Ctrl-C cancels its command.
    pub fn replicate(url: &DatabaseUrl) -> Result<Psql, CliError> {
        Psql::start(&mut Program::connecting("psql", &url.for_replication()))?.established()
    }

    fn established(mut self) -> Result<Psql, CliError> {
        let advice = "--follow needs a user with REPLICATION, and the server's own address unless its pooler passes replication.";
        let kind =
            self.row("SELECT backend_type FROM pg_catalog.pg_stat_activity WHERE pid = pg_catalog.pg_backend_pid()");
        if kind.map_err(|failure| CliError::new(failure.exit, format!("{failure}\n{advice}")))? != ["walsender"] {
            return Err(CliError::new(Exit::Refused, advice));
        }
        settings::establish(|query| self.query(query))?;
        Ok(self)
    }

    fn start(command: &mut Command) -> Result<Psql, CliError> {
        command.args([
            "--no-psqlrc",
            "--quiet",
            "--no-align",
            "--tuples-only",
            "--field-separator=\t",
            "--set=ON_ERROR_STOP=1",
        ]);
        let (mut program, output) = Program::start(command.stdin(Stdio::piped()))?;
        let input = program.input().expect("its input is a pipe");
        Ok(Psql { program, input, output: BufReader::new(output) })
    }

    /// The rows of a query, with empty strings for nulls.
    ///
    /// # Errors
    /// psql's error output.
    pub fn query<const COLUMNS: usize>(&mut self, query: &str) -> Result<Vec<[String; COLUMNS]>, CliError> {
        self.command(&format!("COPY ({query}) TO STDOUT"))
    }

    /// The one row of a query.
    pub fn row<const COLUMNS: usize>(&mut self, query: &str) -> Result<[String; COLUMNS], CliError> {
        self.query(query)?.pop().ok_or_else(|| unexpected("no row"))
    }

    /// Runs a statement whose values have no tabs, line ends or backslashes, unless it is a `COPY`.
    pub fn command<const COLUMNS: usize>(&mut self, statement: &str) -> Result<Vec<[String; COLUMNS]>, CliError> {
        let mut rows = Vec::new();
        self.each_row(statement, |row| {
            rows.push(row);
            Ok(())
        })?;
        Ok(rows)
    }

    /// As [`Psql::command`], without keeping the rows.
    pub fn each_row<const COLUMNS: usize>(
        &mut self,
        statement: &str,
        mut take: impl FnMut([String; COLUMNS]) -> Result<(), CliError>,
    ) -> Result<(), CliError> {
        self.each_line(statement, |line| {
            let cells: Cells = copy::read(line).map_err(unexpected)?;
            let cells = Vec::from_iter(cells.into_iter().map(Option::unwrap_or_default));
            take(cells.try_into().map_err(|_| unexpected("other columns"))?)
        })
    }

    /// Passes each line that psql prints for a statement to `take`.
    pub fn each_line(
        &mut self,
        statement: &str,
        mut take: impl FnMut(&[u8]) -> Result<(), CliError>,
    ) -> Result<(), CliError> {
        // `COPY` never writes the line that ends its data.
        if self.input.write_all(format!("{statement};\n\\echo '\\\\.'\n").as_bytes()).is_err() {
            return Err(self.ended());
        }
        let mut line = Vec::new();
        loop {
            line.clear();
            let read = (&mut self.output).take(ITEM_BYTES_MAX as u64).read_until(b'\n', &mut line);
            match line.strip_suffix(b"\n") {
                Some(b"\\.") => return Ok(()),
                Some(line) => take(line)?,
                None if read.is_ok_and(|bytes| bytes == ITEM_BYTES_MAX) => {
                    return Err(CliError::new(
                        Exit::Refused,
                        format!("A row has more than {} MiB.", ITEM_BYTES_MAX >> 20),
                    ));
                }
                None => return Err(self.ended()),
            }
        }
    }

    fn ended(&mut self) -> CliError {
        self.program.wait().err().unwrap_or_else(|| CliError::new(Exit::Unreachable, "psql has exited."))
    }
}

/// The failure for an unparsable response.
pub fn unexpected(what: &str) -> CliError {
    CliError::new(Exit::Refused, format!("Unexpected response from PostgreSQL: {what}"))
}
