//! Ignores empty environment variables, which compose files and service managers write for unset values.

use clap::Command;
use clap::builder::Resettable;
use std::ffi::OsStr;

/// Returns the command with empty variables treated as unset.
pub fn without_empty(command: Command) -> Command {
    let is_empty = |name: &OsStr| std::env::var_os(name).is_some_and(|value| value.is_empty());
    let command = command.mut_args(|argument| match argument.get_env() {
        Some(name) if is_empty(name) => argument.env(Resettable::Reset),
        _ => argument,
    });
    command.mut_subcommands(without_empty)
}
