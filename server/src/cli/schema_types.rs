//! `vivarium schema types`: TypeScript declarations for the module of a schema. It needs no server.

use crate::module_file::{ModuleFile, render_errors};
use crate::terminal::diagnostic::{Diagnostic, Source};
use crate::terminal::{CliError, Exit, output};
use clap::Args;
use std::path::PathBuf;
use vivarium_schema::{api, sdl};

#[derive(Args)]
pub struct Types {
    /// The schema file; `-` for standard input
    file: PathBuf,
    /// Also check and type the operations that this module passes to tx.run and tx.admin
    #[arg(long, value_name = "FILE")]
    functions: Option<PathBuf>,
}

impl Types {
    /// Prints the declarations.
    ///
    /// # Errors
    /// When a file is unreadable, or the schema or an operation of the module is invalid.
    pub fn run(self) -> Result<(), CliError> {
        let text = super::schema::read(&self.file)?;
        let module = self.functions.as_deref().map(ModuleFile::read_for_operations).transpose()?;
        let code = module.as_ref().map(|module| module.module().text);
        let typed = sdl::declare(&text, None).and_then(|catalog| api::typescript(&catalog, code.as_deref()));
        let declarations = typed.map_err(|errors| {
            let schema = Source { file: &self.file.display().to_string(), text: &text };
            let diagnostics = Vec::from_iter(errors.iter().map(Diagnostic::from));
            CliError::new(Exit::Refused, render_errors(schema, module.as_ref(), &diagnostics))
        })?;
        output::data(&declarations)
    }
}
