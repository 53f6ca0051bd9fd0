//! `vivarium sim`: replaces this process with the simulator, which parses the arguments.

use crate::terminal::{CliError, Exit};
use clap::Args;
use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::process::Command;
use vivarium_http::simulator;

/// Test an application on a simulated cluster under faults.
#[derive(Args)]
pub struct Sim {
    /// `run FILES`, `init SCHEMA` or `replay PLAN [FILES]`; `help` lists all commands, and `run --help` its options
    #[arg(trailing_var_arg = true, allow_hyphen_values = true, value_name = "COMMAND")]
    arguments: Vec<OsString>,
}

impl Sim {
    /// Returns only if the simulator cannot be started.
    ///
    /// # Errors
    /// When it is missing, or has another version.
    pub fn run(self) -> Result<(), CliError> {
        let path = simulator::find().map_err(|message| CliError::new(Exit::Usage, message))?;
        // The simulator prints commands under the name by which it was called.
        let error = Command::new(&path).arg0("vivarium sim").args(self.arguments).exec();
        Err(CliError::new(Exit::Usage, format!("Cannot run {}: {error}.", path.display())))
    }
}
