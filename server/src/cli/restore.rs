//! `vivarium restore`.

use super::backup::{BackupInput, offline_settings, runtime, unusable};
use crate::backup::{Contents, ContentsBuilder, DecodeError, Decoder};
use crate::terminal::{Exit, Failure, output};
use clap::Args;
use std::io::Read;
use std::path::{Path, PathBuf};
use vivarium_consensus::{Error, restore};
use vivarium_storage::{Error as Storage, Result as StorageResult};

/// Restore a backup into a new data folder.
#[derive(Args)]
pub struct Restore {
    #[command(flatten)]
    input: BackupInput,
    /// The data folder to create: a new path or an empty folder
    #[arg(long, value_name = "DIR", default_value = super::serve::DATA_DEFAULT)]
    data: PathBuf,
    /// Print nothing on success
    #[arg(long)]
    quiet: bool,
}

impl Restore {
    /// Makes the folder, and says what to do with it.
    ///
    /// # Errors
    /// A backup that is not whole; a folder that holds anything; a full disk. Then there is no data folder.
    pub fn run(self) -> Result<(), Failure> {
        let failed = |fault: &DecodeError| {
            let Failure { exit, message } = unusable(&self.input.file, fault);
            Failure::new(exit, format!("{message} Nothing was restored."))
        };
        let (head, decoder) = Decoder::begin(self.input.open()?).map_err(|fault| failed(&fault))?;
        let reading = Some(Contents::begin(head, decoder.raw().len()));
        let mut chunks = Chunks { decoder, reading, fault: None };
        let restored = runtime()?.block_on(restore(&offline_settings(&self.data)?.node(), &mut chunks));
        if let Some(fault) = &chunks.fault {
            return Err(failed(fault));
        }
        restored.map_err(|error| folder_failure(&self.data, &error))?;
        let contents = chunks.reading.take().expect("it is there until here").end().map_err(|fault| failed(&fault))?;
        if self.quiet {
            return Ok(());
        }
        let dir = self.data.display();
        output::print_info(&format!(
            "{}, restored to {dir}. Serve it:\n\n    vivarium serve --data {dir}\n\nor begin a cluster with it:\n\n    \
             vivarium cluster init --data {dir}",
            contents.summary()
        ));
        describe_access(&contents, &self.data);
        Ok(())
    }
}

/// Explains which credentials are valid in the restored folder.
fn describe_access(contents: &Contents, dir: &Path) {
    if !contents.keys.is_empty() {
        output::print_info(&format!(
            "\nThese keys were restored, including any that were revoked after the backup. Revoke those again:\n\n{}",
            contents.key_table()
        ));
    }
    let advice = match contents.database {
        Some(_) => "A backup of one database has no cluster keys. To create one:",
        None if contents.keys.is_empty() => return,
        None => "The file admin-key is not part of a backup. To replace that key:",
    };
    output::print_info(&format!(
        "\nAll sessions have ended: users must sign in again.\n{advice}\n\n    vivarium key create admin --role admin --data {}",
        dir.display()
    ));
}

/// The chunks of a backup, counted on their way into the folder.
struct Chunks<R> {
    decoder: Decoder<R>,
    reading: Option<ContentsBuilder>,
    fault: Option<DecodeError>,
}

impl<R: Read> Chunks<R> {
    fn chunk(&mut self) -> Result<Option<Vec<u8>>, DecodeError> {
        let chunk = self.decoder.next_chunk()?;
        if let (Some(chunk), Some(reading)) = (&chunk, &mut self.reading) {
            reading.take(chunk, self.decoder.raw().len())?;
        }
        Ok(chunk)
    }
}

impl<R: Read> Iterator for Chunks<R> {
    type Item = StorageResult<Vec<u8>>;
    fn next(&mut self) -> Option<StorageResult<Vec<u8>>> {
        self.chunk().transpose().map(|chunk| {
            chunk.map_err(|fault| {
                let error = Storage::Corrupt { what: "backup", path: PathBuf::new(), detail: fault.to_string() };
                self.fault = Some(fault);
                error
            })
        })
    }
}

/// Converts an error of the target folder to a failure with advice.
fn folder_failure(dir: &Path, error: &Error) -> Failure {
    let name = dir.display();
    match error {
        Error::Storage(Storage::Foreign { detail, .. }) => {
            let message = format!(
                "A backup is restored to a new or an empty folder, and {name} is none: {detail}. Nothing was changed. Choose \
                 another folder with --data."
            );
            Failure::new(Exit::Folder, message)
        }
        Error::Storage(Storage::Locked { .. }) => {
            Failure::new(Exit::Folder, format!("The folder {name} is in use by another process. Nothing was changed."))
        }
        error => {
            let message = format!("Cannot restore to {name}: {error}. What came of it is deleted.");
            Failure::new(Exit::File, message)
        }
    }
}
