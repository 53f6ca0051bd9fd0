//! `vivarium completion` and `vivarium man`: generates shell completions and manual pages.

use crate::terminal::{CliError, output};
use clap::{Args, Command};
use clap_complete::Shell;
use std::path::PathBuf;

/// Print a shell completion script.
#[derive(Args)]
pub struct Completion {
    /// The shell
    shell: Shell,
}

/// Print the man page, or write a man page for each command.
#[derive(Args)]
pub struct Manual {
    /// Write a page for each command into this directory
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
}

impl Completion {
    /// Prints the script.
    ///
    /// # Errors
    /// When standard output cannot be written.
    pub fn run(self, mut command: Command) -> Result<(), CliError> {
        let mut script = Vec::new();
        clap_complete::generate(self.shell, &mut command, "vivarium", &mut script);
        output::data(&String::from_utf8_lossy(&script))
    }
}

impl Manual {
    /// Prints or writes the pages.
    ///
    /// # Errors
    /// When standard output or the folder cannot be written.
    pub fn run(self, command: Command) -> Result<(), CliError> {
        let Some(folder) = self.out else {
            let mut page = Vec::new();
            clap_mangen::Man::new(command).render(&mut page).expect("memory takes everything");
            return output::data(&String::from_utf8_lossy(&page));
        };
        let written = std::fs::create_dir_all(&folder).and_then(|()| clap_mangen::generate_to(command, &folder));
        written.map_err(|error| CliError::file("write", &folder, &error))
    }
}
