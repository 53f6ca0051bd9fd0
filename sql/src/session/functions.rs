//! The functions that read or change session state.

use super::Context;
use super::settings::{SERVER_VERSION, Scope};
use crate::port::Signal;
use std::time::Duration;
use vivarium_sql_engine::{Error, Result, Returns, Session, Signature, SqlState, Type, Value};
use vivarium_storage::runtime;

/// How soon `pg_sleep` notices that it is cancelled.
const SLEEP_STEP: Duration = Duration::from_millis(10);

/// The overloads of a session function; empty for any other name.
pub(crate) fn signatures(name: &str) -> Vec<Signature> {
    let (overloads, returns): (&[&[Type]], Type) = match name {
        "version" => (&[&[]], Type::Text),
        "current_user" | "session_user" | "current_role" | "user" => (&[&[]], Type::Name),
        "current_database" | "current_catalog" => (&[&[]], Type::Name),
        "current_setting" => (&[&[Type::Text], &[Type::Text, Type::Bool]], Type::Text),
        "set_config" => (&[&[Type::Text, Type::Text, Type::Bool]], Type::Text),
        "pg_backend_pid" => (&[&[]], Type::Int4),
        "clock_timestamp" | "statement_timestamp" => (&[&[]], Type::TimestampTz),
        "pg_is_in_recovery" => (&[&[]], Type::Bool),
        "pg_cancel_backend" | "pg_terminate_backend" => (&[&[Type::Int4]], Type::Bool),
        "pg_sleep" => (&[&[Type::Float8]], Type::Void),
        _ => return super::advisory::signatures(name),
    };
    let volatile =
        matches!(name, "set_config" | "clock_timestamp" | "pg_sleep" | "pg_cancel_backend" | "pg_terminate_backend");
    let signature =
        |arguments: &&[Type]| Signature { arguments: arguments.to_vec(), returns: Returns::Value(returns), volatile };
    overloads.iter().map(signature).collect()
}

impl Context {
    /// Calls a session function; `None` for any other name.
    pub fn call(&self, name: &str, arguments: &[Value]) -> Result<Option<Value>> {
        let is_true = |value: Option<&Value>| matches!(value, Some(Value::Bool(true)));
        Ok(Some(match (name, arguments) {
            ("version", _) => Value::text(format!("PostgreSQL {SERVER_VERSION} on {}", std::env::consts::ARCH)),
            ("current_user" | "session_user" | "current_role" | "user", _) => Value::text(self.user.as_str()),
            ("current_database" | "current_catalog", _) => Value::text(self.database_name.as_str()),
            ("current_setting", [Value::Text(name), may_be_missing @ ..]) => match self.settings().get(name) {
                Err(_) if is_true(may_be_missing.first()) => Value::Null,
                found => Value::text(found?.1),
            },
            ("set_config", [Value::Text(name), value, is_local]) => {
                let value = if let Value::Text(value) = value { Some(&**value) } else { None };
                let mut settings = self.settings();
                settings.set(name, value, if is_true(Some(is_local)) { Scope::Local } else { Scope::Session })?;
                Value::text(settings.get(name)?.1)
            }
            ("set_config", _) => {
                return Err(Error::new(SqlState::NULL_VALUE_NOT_ALLOWED, "SET requires parameter name"));
            }
            ("pg_backend_pid", _) => Value::Int(self.backend.id.into()),
            ("clock_timestamp", _) => Value::Timestamp(self.port.runtime.now_micros().cast_signed()),
            ("statement_timestamp", _) => Value::Timestamp(self.now()),
            ("pg_is_in_recovery", _) => Value::Bool(false),
            ("pg_sleep", [Value::Float(seconds)]) => self.sleep(*seconds).map(|()| Value::text(""))?,
            ("pg_cancel_backend", [Value::Int(pid)]) => Value::Bool(self.signal(*pid, Signal::Cancel)?),
            ("pg_terminate_backend", [Value::Int(pid)]) => Value::Bool(self.signal(*pid, Signal::Terminate)?),
            ("current_setting" | "pg_sleep" | "pg_cancel_backend" | "pg_terminate_backend", _) => Value::Null,
            _ => return self.call_advisory(name, arguments),
        }))
    }

    fn sleep(&self, seconds: f64) -> Result<()> {
        let (began, wanted) = (runtime::now(), Duration::try_from_secs_f64(seconds.max(0.0)).unwrap_or(Duration::MAX));
        self.pause();
        while let Some(left) = wanted.checked_sub(runtime::now() - began).filter(|left| !left.is_zero()) {
            self.check_interrupts()?;
            self.port.handle.block_on(runtime::sleep(left.min(SLEEP_STEP)));
        }
        self.check()
    }
}
