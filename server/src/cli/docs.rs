//! `vivarium docs`: prints and searches the manual that the binary carries.

use crate::terminal::{CliError, Exit, output};
use clap::{Args, Subcommand};
use std::path::{Path, PathBuf};
use vivarium_manual::{ErrorCode, Manual, Page};
use vivarium_schema::did_you_mean;

const USAGE: &str = "
  vivarium docs search WORDS        find the sections on a task or a name
  vivarium docs guide/access        print a page; a link's target is such a name
  vivarium docs guide/access#rules  print a section
  vivarium docs FORBIDDEN           explain an error code
  vivarium docs readme              list common tasks, each with its page

In an app, the command is `npx vivarium`, also where a page says `cargo run --`.
";

/// Read and search the manual of this version.
#[derive(Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Docs {
    #[command(subcommand)]
    command: Option<Command>,
    /// A page (guide/access), a section (guide/access#rules), or an error code. Omit it to list all pages
    #[arg(value_name = "WORDS")]
    words: Vec<String>,
    /// Write all pages as Markdown into this directory, with llms.txt as their index
    #[arg(long, value_name = "DIR", conflicts_with = "words")]
    out: Option<PathBuf>,
}

#[derive(Subcommand)]
enum Command {
    /// Search the manual for a task or a name
    Search {
        /// The words to search for, which may be the name of an option, such as --force
        #[arg(required = true, allow_hyphen_values = true)]
        words: Vec<String>,
    },
}

impl Docs {
    /// Prints what the words name, and otherwise searches for them.
    ///
    /// # Errors
    /// When an address names no page or no section, or when the output cannot be written.
    pub fn run(self) -> Result<(), CliError> {
        let manual = Manual::get();
        if let Some(Command::Search { words }) = &self.command {
            return output::data(&search(manual, &words.join(" ")));
        }
        if let Some(folder) = &self.out {
            return write_files(manual, folder);
        }

        let text = match &self.words[..] {
            [] => index(manual),
            [word] => look_up(manual, word)?,
            words => search(manual, &words.join(" ")),
        };
        output::data(&text)
    }
}

/// The line that sends the reader of an error to the manual.
pub fn pointer(code: &str) -> Option<String> {
    let error = Manual::get().error_code(code)?;
    Some(format!("For help with {code}, run `vivarium docs {}`.", error.address))
}

fn index(manual: &Manual) -> String {
    let mut text = format!("The manual of Vivarium {}\n{USAGE}", env!("CARGO_PKG_VERSION"));
    let width = manual.pages().iter().map(|page| page.name.len()).max().unwrap_or(0);
    for group in manual.pages().chunk_by(|one, next| one.group() == next.group()) {
        text += &format!("\n{}\n", group[0].group());
        for page in group {
            text += &format!("  {:width$}  {}\n", page.name, page.title());
        }
    }
    text
}

fn look_up(manual: &Manual, word: &str) -> Result<String, CliError> {
    if let Some(error) = manual.error_code(word) {
        return explain(manual, &error);
    }

    let (name, anchor) = word.split_once('#').unwrap_or((word, ""));
    if let Some(page) = manual.page(name) {
        return manual.text(page, anchor).ok_or_else(|| no_such_section(page, anchor));
    }

    // Other words with a slash, such as a route, are searched for.
    let names = || manual.pages().iter().map(|page| page.name.as_str());
    if name.split_once('/').is_some_and(|(folder, _)| names().any(|known| known.starts_with(&format!("{folder}/")))) {
        let suggestion = did_you_mean(name, names());
        let message = format!("The manual has no page {name}.{suggestion} `vivarium docs` lists the pages.");
        return Err(CliError::new(Exit::Usage, message));
    }
    Ok(search(manual, word))
}

fn no_such_section(page: &Page, anchor: &str) -> CliError {
    let known = String::from_iter(page.sections[1..].iter().map(|it| format!("\n  {}", page.address(&it.anchor))));
    CliError::new(Exit::Usage, format!("The page {} has no section {anchor}. Its sections are:{known}", page.name))
}

fn explain(manual: &Manual, error: &ErrorCode<'_>) -> Result<String, CliError> {
    let mut text = format!("{}\n\nWhen: {}\n", error.code, error.cause);
    if !error.remedy.is_empty() {
        text += &format!("What to do: {}\n", error.remedy);
    }
    Ok(format!("{text}\nFrom {}:\n\n{}", error.address, look_up(manual, &error.address)?))
}

fn search(manual: &Manual, query: &str) -> String {
    let hits = manual.search(query);
    if hits.is_empty() {
        output::print_info("The manual has none of these words. `vivarium docs readme` lists common tasks.");
        return String::new();
    }

    let mut text = String::new();
    for hit in &hits {
        text += &format!("{}  ({})\n", hit.address(), hit.title());
        if !hit.excerpt.is_empty() {
            text += &format!("    {}\n", hit.excerpt);
        }
        text.push('\n');
    }
    text + &format!("To read the first, run `vivarium docs {}`.", hits[0].address())
}

fn write_files(manual: &Manual, folder: &Path) -> Result<(), CliError> {
    for (path, text) in manual.files() {
        let file = folder.join(path);
        let written =
            std::fs::create_dir_all(file.parent().unwrap_or(folder)).and_then(|()| std::fs::write(&file, text));
        written.map_err(|error| CliError::file("write", &file, &error))?;
    }
    Ok(())
}
