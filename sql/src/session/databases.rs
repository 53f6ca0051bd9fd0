//! `CREATE DATABASE` and `DROP DATABASE`, for cluster admins. Each commits at once, so it is alone in its transaction.

use super::sqlstate::{of_abort, of_failure};
use super::{Session, SessionStep};
use crate::port::message::Severity;
use vivarium_schema::database::Quotas;
use vivarium_schema::{Code, Databases, TransactionError};
use vivarium_sql_engine::{Error, Result, SqlState};

impl Session<'_> {
    pub(super) fn create_database(&mut self, name: &str, options: &[(String, String)]) -> Result<()> {
        let databases = self.databases("CREATE DATABASE")?;
        options.iter().try_for_each(|(option, value)| self.check_option(option, value))?;
        match self.context.port.handle.block_on(databases.create(&self.credential, name, Quotas::default())) {
            Ok(_) => Ok(()),
            Err(TransactionError::Failed(failure)) if failure.code == Code::UniqueViolation => {
                Err(Error::new(SqlState::DUPLICATE_DATABASE, format!("database \"{name}\" already exists")))
            }
            Err(abort) => Err(refusal("create", name, abort)),
        }
    }

    /// Other sessions do not keep a database from being dropped: their next statement fails.
    pub(super) fn drop_database(&mut self, name: &str, if_exists: bool) -> Result<()> {
        let databases = self.databases("DROP DATABASE")?;
        if name == self.context.database_name {
            return Err(Error::new(SqlState::OBJECT_IN_USE, "cannot drop the currently open database").with_hint(
                "Connect to another. Tools such as Django's test runner use one named postgres: create it.",
            ));
        }
        let missing = format!("database \"{name}\" does not exist");
        let dropped = self.context.port.handle.block_on(databases.drop_database(&self.credential, name));
        match dropped {
            Ok(_) => Ok(()),
            Err(TransactionError::Failed(failure)) if failure.code == Code::NotFound => {
                if !if_exists {
                    return Err(Error::new(SqlState::INVALID_CATALOG_NAME, missing));
                }
                self.notify(Severity::Notice, &Error::new(SqlState::SUCCESSFUL_COMPLETION, missing + ", skipping"));
                Ok(())
            }
            Err(abort) => Err(refusal("drop", name, abort)),
        }
    }

    /// The node's databases, if `statement` may change them here.
    fn databases(&mut self, statement: &str) -> Result<Databases> {
        self.refuse_if_read_only()?;
        if !self.transaction.is_blank() || matches!(self.steps.front(), Some(SessionStep::Statement(_))) {
            return Err(super::transaction::not_in_block(statement));
        }
        self.replay = None;
        self.context.admit()?;
        self.context.guard.databases().map_err(of_failure)
    }

    /// Accepts the options that describe every database.
    fn check_option(&self, option: &str, value: &str) -> Result<()> {
        let is_true = match (option, value.to_ascii_lowercase().as_str()) {
            (_, "default")
            | ("encoding", "utf8" | "utf-8" | "unicode")
            | ("template", "template0" | "template1")
            | ("locale" | "lc_collate" | "lc_ctype", "c" | "posix" | "c.utf-8" | "c.utf8")
            | ("locale_provider", "libc")
            | ("tablespace", "pg_default")
            | ("connection_limit", "-1") => true,
            ("owner", _) => value == self.context.user,
            _ => false,
        };
        if is_true {
            return Ok(());
        }
        Err(Error::unsupported(format_args!("CREATE DATABASE with {option} = {value}"))
            .with_hint("A new database is empty, and has the encoding UTF8 and the collation C."))
    }
}

fn refusal(verb: &str, name: &str, abort: TransactionError) -> Error {
    let TransactionError::Failed(failure) = abort else { return of_abort(abort) };
    match failure.code {
        // The cluster does not know the key of a database.
        Code::Forbidden | Code::Unauthenticated => {
            Error::new(SqlState::INSUFFICIENT_PRIVILEGE, format!("permission denied to {verb} database"))
                .with_hint("It needs a cluster key with the role admin.")
        }
        Code::BadUserInput => Error::new(SqlState::FEATURE_NOT_SUPPORTED, format!("cannot {verb} database \"{name}\""))
            .with_detail(failure.message),
        _ => of_failure(*failure),
    }
}
