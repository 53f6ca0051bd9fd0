//! Reads whole dumps, from files or from pg_dump, before anything is written.

use super::exclusions;
use super::program::Program;
use super::psql::Psql;
use super::spool::Spool;
use super::url::DatabaseUrl;
use crate::terminal::{CliError, Exit};
use jiff::tz::TimeZone;
use std::io::{self, BufRead, BufReader, Read};
use std::path::Path;
use std::process::{Command, Stdio};
use vivarium_import::decompress;
use vivarium_import::read::{self, ReadOptions};
use vivarium_sql::dump::{Error, Reader, Selection, SourceSchema};

/// What pg_dump does not set by itself.
const OPTIONS: &str = "-c bytea_output=hex -c standard_conforming_strings=on";
/// How often two sessions ask a pooler which server they have.
const POOLER_PROBES: usize = 5;

/// The declarations and rows from the dumps of one database.
pub struct Dump {
    /// The tables.
    pub source: SourceSchema,
    /// The rows.
    pub spool: Spool,
    zone: TimeZone,
    selection: Selection,
}

impl Dump {
    /// An empty dump. Timestamps without a zone are read in `zone`.
    ///
    /// # Errors
    /// When there is no folder for temporary files.
    pub fn new(zone: TimeZone, selection: &Selection) -> Result<Dump, CliError> {
        let source = SourceSchema::new(selection.clone());
        Ok(Dump { source, spool: Spool::new()?, zone, selection: selection.clone() })
    }

    /// Checks that each option of the selection has an effect, once all dumps are added.
    ///
    /// # Errors
    /// Names one that has none.
    pub fn check_selection(&self) -> Result<(), CliError> {
        self.source.check_selection().map_err(|reason| CliError::new(Exit::Usage, reason))
    }

    /// Adds a dump of a database, made with these arguments of pg_dump.
    ///
    /// # Errors
    /// When pg_dump fails, or its output cannot be imported.
    pub fn add_database(&mut self, url: &DatabaseUrl, arguments: &[&str]) -> Result<(), CliError> {
        let excluded = match self.selection.is_all() {
            true => Vec::new(),
            false => exclusions::arguments(&mut Psql::connect(url)?, &self.selection)?,
        };
        // The `options` of a URL replace those of the variable.
        let mut command = Program::connecting("pg_dump", url.with_more_options(OPTIONS).as_ref().unwrap_or(url));
        let mut options = std::env::var_os("PGOPTIONS").unwrap_or_default();
        options.push(format!(" {OPTIONS}"));
        let mut has_output = false;
        let mut run = |command: &mut Command, has_output: &mut bool| {
            let (program, output) =
                Program::start(command.args(["--encoding=UTF8", "--no-owner"]).args(arguments).args(&excluded))?;
            program.read(output, |text| {
                let mut text = BufReader::new(text);
                *has_output = !text.fill_buf().is_ok_and(<[u8]>::is_empty);
                let name = format!("The dump of {}", url.public);
                if *has_output {
                    self.add_text(&name, Box::new(text))
                } else {
                    Err(CliError::new(Exit::Refused, format!("{name} is empty.")))
                }
            })
        };
        match run(command.env("PGOPTIONS", options), &mut has_output) {
            // A pooler refuses them. Either form of `bytea` is read, and the reader refuses the other form of strings.
            Err(failure) if !has_output && failure.message.contains("options") => {
                refuse_shared_sessions(url)?;
                run(&mut Program::connecting("pg_dump", url), &mut has_output)
            }
            ended => ended,
        }
    }

    /// Adds a file, or a folder, in any of pg_dump's formats. pg_restore converts those that are not plain.
    ///
    /// # Errors
    /// When it is unreadable or is not a complete dump.
    pub fn add_file(&mut self, path: &Path, options: &ReadOptions) -> Result<(), CliError> {
        let unreadable = |error: io::Error| match error.kind() {
            io::ErrorKind::UnexpectedEof => {
                CliError::new(Exit::Refused, format!("{} is cut short. Get a complete copy.", path.display()))
            }
            _ => CliError::file("read", path, &error),
        };
        let mut restore = Command::new("pg_restore");
        restore.args(["--no-owner", "--file=-"]);
        let file = crate::import::ImportSource::open(path, "")?;
        let mut bytes = None;
        if path.is_dir() {
            restore.arg("--").arg(path).stdin(Stdio::null());
        } else {
            let (sample, all) = decompress(file.content.into_reader()).and_then(read::peek).map_err(unreadable)?;
            let Some(format) = archive_format(&sample) else {
                return self.add_encoded(&file.name, all, options, unreadable);
            };
            restore.arg(format).stdin(Stdio::piped());
            bytes = Some(all);
        }
        let (mut program, output) = Program::start(&mut restore).map_err(|failure| {
            let advice = "It is needed to convert this dump, which is not in the plain format.";
            CliError::new(failure.exit, format!("{}: {failure} {advice}", file.name))
        })?;
        std::thread::scope(|scope| {
            if let Some((mut bytes, mut input)) = bytes.zip(program.input()) {
                // A truncated archive makes pg_restore fail, which is reported.
                scope.spawn(move || io::copy(&mut bytes, &mut input));
            }
            program.read(output, |text| self.add_encoded(&file.name, text, options, unreadable))
        })
    }

    fn add_encoded(
        &mut self,
        name: &str,
        bytes: Box<dyn Read + Send>,
        options: &ReadOptions,
        unreadable: impl Fn(io::Error) -> CliError,
    ) -> Result<(), CliError> {
        let (sample, bytes) = read::peek(bytes).map_err(&unreadable)?;
        let encoding = match &options.encoding {
            Some(given) => Some(given.clone()),
            None => declared_encoding(&sample)
                .map_err(|reason| CliError::new(Exit::Refused, format!("{name}: {reason}")))?,
        };
        let text = read::text(bytes, &ReadOptions { encoding, ..options.clone() }).map_err(unreadable)?;
        self.add_text(
            name,
            text.map_err(|error| CliError::new(Exit::Refused, format!("{name}: {}", error.reason)))?.reader,
        )
    }

    fn add_text(&mut self, name: &str, text: Box<dyn Read + Send>) -> Result<(), CliError> {
        let failed = |error: Error| {
            let exit = if matches!(error, Error::Io(_)) { Exit::File } else { Exit::Refused };
            CliError::new(exit, format!("{name}: {error}\nNothing was imported."))
        };
        let input = BufReader::with_capacity(1 << 16, text);
        let mut reader = Reader::new(input, std::mem::take(&mut self.source), self.zone.clone());
        while let Some(row) = reader.next_row().map_err(failed)? {
            self.spool.add(row)?;
        }
        self.source = reader.finish();
        Ok(())
    }
}

/// In a pool of transactions, pg_dump would lose its settings, and leave them to other clients: an empty `search_path`
/// among them. Without psql this is not checked.
fn refuse_shared_sessions(url: &DatabaseUrl) -> Result<(), CliError> {
    let (Ok(mut one), Ok(mut other)) = (Psql::connect(url), Psql::connect(url)) else { return Ok(()) };
    let mut servers =
        || Ok::<_, CliError>([one.row::<1>("SELECT pg_backend_pid()")?, other.row("SELECT pg_backend_pid()")?]);
    let first = servers()?;
    for _ in 0..POOLER_PROBES {
        if first[0] == first[1] || servers()? != first {
            let message = "The pooler shares sessions between transactions, so pg_dump would change the settings of its other \
                 clients. Use its address for session mode, or the server's own.";
            return Err(CliError::new(Exit::Unreachable, message));
        }
    }
    Ok(())
}

/// pg_restore's option for the archive that begins with these bytes.
fn archive_format(sample: &[u8]) -> Option<&'static str> {
    let formats = [(&b"PGDMP"[..], "--format=custom"), (b"toc.dat\0", "--format=tar")];
    formats.into_iter().find(|(mark, _)| sample.starts_with(mark)).map(|(_, format)| format)
}

/// The label of the encoding that a dump declares; `None` for UTF-8, and if it declares none.
///
/// # Errors
/// When that encoding cannot be decoded.
fn declared_encoding(sample: &[u8]) -> Result<Option<String>, String> {
    let text = String::from_utf8_lossy(sample);
    let declared = text.lines().find_map(|line| line.strip_prefix("SET client_encoding = '")?.strip_suffix("';"));
    let Some(name) = declared else { return Ok(None) };

    let label = match name {
        "UTF8" | "SQL_ASCII" => return Ok(None),
        "EUC_CN" => "gb2312".to_owned(),
        "UHC" => "windows-949".to_owned(),
        "WIN866" => "ibm866".to_owned(),
        "LATIN7" => "iso-8859-13".to_owned(),
        "LATIN8" => "iso-8859-14".to_owned(),
        "LATIN9" => "iso-8859-15".to_owned(),
        "LATIN10" => "iso-8859-16".to_owned(),
        _ => name.replace("WIN", "windows-").replace("KOI8", "koi8-").replace('_', "-"),
    };
    if encoding_rs::Encoding::for_label(label.as_bytes()).is_none() {
        return Err(format!(
            "The dump is in the encoding {name}, which is not supported. Dump it again with pg_dump --encoding=UTF8."
        ));
    }
    Ok(Some(label))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dump_is_read_in_the_encoding_that_it_declares() {
        let of = |name: &str| declared_encoding(format!("--\nSET client_encoding = '{name}';\r\nMüller").as_bytes());
        for (name, label) in [("LATIN1", "LATIN1"), ("WIN1251", "windows-1251"), ("EUC_CN", "gb2312")] {
            assert_eq!(of(name), Ok(Some(label.to_owned())));
        }
        for name in ["UHC", "WIN866", "LATIN7", "LATIN8", "LATIN9", "LATIN10", "KOI8R", "SJIS", "ISO_8859_5"] {
            assert!(of(name).unwrap().is_some(), "{name}");
        }

        assert_eq!([of("UTF8"), of("SQL_ASCII")], [Ok(None), Ok(None)]);
        assert!(of("EUC_TW").unwrap_err().contains("encoding EUC_TW"));
    }
}
