//! `vivarium sim`: replaces this process with the simulator, which parses the arguments. Only for `init --from`, it first
//! asks a server.

use super::sim_traffic::Init;
use crate::terminal::{CliError, Exit};
use clap::Args;
use std::ffi::OsString;
use std::io::Write;
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};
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
        let mut command = Command::new(&path);
        command.arg0("vivarium sim");
        let error = match Init::parse(&self.arguments)? {
            Some(init) => {
                command.args(["init", "--statistics", "--"]).args(&init.files);
                match run_with_input(&mut command, &init.fetch()?.to_string()) {
                    Ok(code) => std::process::exit(code),
                    Err(error) => error,
                }
            }
            None => command.args(self.arguments).exec(),
        };
        Err(CliError::new(Exit::Usage, format!("Cannot run {}: {error}.", path.display())))
    }
}

/// Returns the exit code.
fn run_with_input(command: &mut Command, input: &str) -> std::io::Result<i32> {
    let mut child = command.stdin(Stdio::piped()).spawn()?;
    // A simulator that stops reading has said why.
    let _ = child.stdin.take().expect("it is piped").write_all(input.as_bytes());
    Ok(child.wait()?.code().unwrap_or(1))
}
