//! The JavaScript module of a schema, as files.

use crate::terminal::diagnostic::{self, Diagnostic, Source};
use crate::terminal::{CliError, Exit, output};
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use vivarium_module::{Bundle, Error};
use vivarium_schema::database::ModuleSource;
use vivarium_schema::javascript::{Place, SourceMap};
use vivarium_schema::plan::{SourceChecker, passes_user_id_as_text};
use vivarium_schema::sdl::SchemaError;

/// A module that was read from a file, with what that imports.
#[derive(Clone, PartialEq)]
pub struct ModuleFile {
    path: PathBuf,
    bundle: Bundle,
}

impl ModuleFile {
    /// Reads a file, and bundles it if it is TypeScript or has imports.
    ///
    /// # Errors
    /// When it is unreadable, or cannot be bundled.
    pub fn read(path: &Path) -> Result<ModuleFile, CliError> {
        ModuleFile::of(path, vivarium_module::read(path))
    }

    /// As [`ModuleFile::read`], for a module that is only searched for its operations: without esbuild, it is the file alone.
    ///
    /// # Errors
    /// As [`ModuleFile::read`].
    pub fn read_for_operations(path: &Path) -> Result<ModuleFile, CliError> {
        let bundle = match vivarium_module::read(path) {
            Err(Error::NoBundler(message)) => {
                output::print_info(&format!(
                    "Warning: {message} Operations in the files that it imports get no types."
                ));
                vivarium_module::read_text(path).map(|text| Bundle { text, ..Bundle::default() })
            }
            bundle => bundle,
        };
        ModuleFile::of(path, bundle)
    }

    fn of(path: &Path, bundle: Result<Bundle, Error>) -> Result<ModuleFile, CliError> {
        let bundle = bundle.map_err(|error| match error {
            Error::Unreadable(path, error) => CliError::file("read", &path, &error),
            Error::Encoding(message) => CliError::new(Exit::File, message),
            Error::NoBundler(message) | Error::Bundler(message) => CliError::new(Exit::Refused, message),
        })?;
        Ok(ModuleFile { path: path.to_owned(), bundle })
    }

    /// As [`ModuleFile::read`], but a missing file is a blank module, which removes the applied one.
    ///
    /// # Errors
    /// As [`ModuleFile::read`].
    pub fn read_or_blank(path: &Path) -> Result<ModuleFile, CliError> {
        match path.symlink_metadata() {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                Ok(ModuleFile { path: path.to_owned(), bundle: Bundle::default() })
            }
            _ => ModuleFile::read(path),
        }
    }

    /// A module that is part of the binary.
    pub fn built_in(name: &str, text: &str) -> ModuleFile {
        ModuleFile { path: name.into(), bundle: Bundle { text: text.to_owned(), ..Bundle::default() } }
    }

    /// The module as a database takes it. Its name has no folder, so that it is the same wherever it is applied from.
    pub fn module(&self) -> ModuleSource {
        let name = self.path.file_name().unwrap_or(self.path.as_os_str()).to_string_lossy().into_owned();
        ModuleSource { name, text: self.bundle.text.clone() }
    }

    /// The files that it was made of. Empty if it is simply the text of one.
    pub fn inputs(&self) -> &[PathBuf] {
        &self.bundle.inputs
    }

    /// One line for each thing in it that is valid, but that its author should look at.
    pub fn notes(&self, checker: SourceChecker<'_>) -> Vec<String> {
        let text = &self.bundle.text;
        let map = SourceMap::inline(text);
        let line_of = |note: SchemaError| {
            let own = || Place { file: self.module().name, line: note.line, column: note.column };
            let Place { file, line, column } =
                map.as_ref().map_or_else(own, |map| map.locate(text, note.line, note.column));
            format!("{}:{line}:{column}: {}", self.path.with_file_name(file).display(), note.message)
        };
        let mut notes = Vec::from_iter(checker.module_notes(text).into_iter().map(line_of));

        if passes_user_id_as_text(text) {
            notes.push(format!(
                "{}: In the variables of a function's operation, \"$user.id\" is not the caller's id. Pass tx.user.id.",
                self.path.display()
            ));
        }
        notes
    }

    /// Its errors, each against the file that it comes from.
    fn render(&self, errors: Vec<Diagnostic>) -> Vec<String> {
        let text = &self.bundle.text;
        let Some(map) = SourceMap::inline(text) else {
            return vec![diagnostic::render(&self.path.display().to_string(), text, &errors)];
        };
        let mut by_file: BTreeMap<Option<String>, Vec<Diagnostic>> = BTreeMap::new();
        for error in errors {
            // An error of the whole module, such as its size, is at its start.
            if (error.line, error.column) == (1, 1) {
                by_file.entry(None).or_default().push(error);
                continue;
            }
            let Place { file, line, column } = map.locate(text, error.line, error.column);
            by_file.entry(Some(file)).or_default().push(Diagnostic { line, column, ..error });
        }
        let render = |(file, errors): (Option<String>, Vec<Diagnostic>)| {
            let Some(file) = file else { return diagnostic::render(&self.path.display().to_string(), "", &errors) };
            match Some(self.path.with_file_name(&file)).filter(|path| path.is_file()) {
                Some(path) => {
                    let source = std::fs::read_to_string(&path).unwrap_or_default();
                    diagnostic::render(&path.display().to_string(), &source, &errors)
                }
                None => diagnostic::render(&file, "", &errors),
            }
        };
        by_file.into_iter().map(render).collect()
    }
}

/// The errors of a schema and of its module, each against its own text. `module` is `None` if the applied one stays.
pub fn render_errors(schema: Source<'_>, module: Option<&ModuleFile>, diagnostics: &[Diagnostic]) -> String {
    let (of_module, of_schema): (Vec<_>, Vec<_>) =
        diagnostics.iter().cloned().partition(|each| each.rule == SchemaError::MODULE);
    let mut rendered = Vec::new();
    if !of_schema.is_empty() {
        rendered.push(diagnostic::render(schema.file, schema.text, &of_schema));
    }
    match module {
        _ if of_module.is_empty() => {}
        Some(module) => {
            rendered.extend(module.render(of_module));
            rendered.extend(module.bundle.note.clone());
        }
        None => rendered.push(diagnostic::render("the applied module", "", &of_module)),
    }
    rendered.join("\n\n")
}
