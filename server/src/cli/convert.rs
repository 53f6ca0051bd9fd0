//! `vivarium schema convert`.

use crate::terminal::diagnostic::{self, Diagnostic};
use crate::terminal::{CliError, Exit, output};
use clap::{Args, ValueEnum};
use std::path::{Path, PathBuf};
use vivarium_schema::convert::{Product, Refusal, convert};

/// Convert a schema of Fauna, Dgraph, Amplify or Prisma.
#[derive(Args)]
pub struct Convert {
    /// The other product's schema file, or a directory of .prisma files; `-` for standard input
    file: PathBuf,
    /// The product that the schema comes from [default: detected from the file's language and directives]
    #[arg(long, value_name = "PRODUCT")]
    from: Option<Source>,
}

#[derive(Clone, Copy, ValueEnum)]
enum Source {
    Fauna,
    Dgraph,
    Amplify,
    Prisma,
}

impl Convert {
    /// Prints the SDL. It needs no server.
    ///
    /// # Errors
    /// When the file is unreadable or not such a schema, or the printed result does not compile yet.
    pub fn run(self) -> Result<(), CliError> {
        let text = if self.file.is_dir() { read_folder(&self.file)? } else { super::schema::read(&self.file)? };
        let product = self.from.map(|source| match source {
            Source::Fauna => Product::Fauna,
            Source::Dgraph => Product::Dgraph,
            Source::Amplify => Product::Amplify,
            Source::Prisma => Product::Prisma,
        });
        let converted = convert(&text, product).map_err(|refusal| self.refused(&text, refusal))?;
        output::data(&converted.sdl)?;
        let (product, tasks) = (converted.product.name(), converted.tasks);
        output::print_info(&format!(
            "Converted from {product}. No rule was carried over. Comments that begin with \"To do\": {tasks}."
        ));
        if converted.errors.is_empty() {
            return Ok(());
        }
        let errors = converted.errors.iter().map(|error| format!("\nLine {}: {}", error.line, error.message));
        Err(CliError::new(Exit::Refused, format!("The result does not compile yet.{}", String::from_iter(errors))))
    }

    fn refused(&self, text: &str, refusal: Refusal) -> CliError {
        let name = self.file.display().to_string();
        let (exit, message) = match refusal {
            Refusal::Syntax(errors) => {
                let diagnostics = Vec::from_iter(errors.iter().map(Diagnostic::from));
                (Exit::Refused, diagnostic::render(&name, text, &diagnostics))
            }
            Refusal::UnknownProduct => (
                Exit::Usage,
                format!("{name} does not show which product it is for: pass --from fauna, dgraph, amplify or prisma."),
            ),
            Refusal::AlreadyConverted => (
                Exit::Usage,
                format!("{name} is a Vivarium schema already: apply it. If it is another product's, pass --from."),
            ),
            Refusal::NoCollection(product) => {
                (Exit::Refused, format!("{name} has no type in which {} stores records.", product.name()))
            }
        };
        CliError::new(exit, message)
    }
}

/// The `.prisma` files in a folder and below it, as one text in the order of their paths.
fn read_folder(folder: &Path) -> Result<String, CliError> {
    let unreadable = |error: std::io::Error| CliError::file("read", folder, &error);
    let mut entries = std::fs::read_dir(folder).and_then(Iterator::collect::<Result<Vec<_>, _>>).map_err(unreadable)?;
    entries.sort_by_key(std::fs::DirEntry::path);

    let mut text = String::new();
    for entry in entries {
        let path = entry.path();
        // Prisma's generated client has a copy of the schema.
        let is_generated = ["node_modules", "generated"].iter().any(|name| entry.file_name() == *name);
        if entry.file_type().map_err(unreadable)?.is_dir() && !is_generated {
            text += &read_folder(&path)?;
        } else if path.extension().is_some_and(|extension| extension == "prisma") {
            text += &super::schema::read(&path)?;
            text.push('\n');
        }
    }
    Ok(text)
}
