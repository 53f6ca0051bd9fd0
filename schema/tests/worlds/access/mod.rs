//! Random access rules and callers: against the model, and against a twin database that differs in hidden data.

mod caller;
mod coverage;
mod oracle;
mod twins;
mod why;
