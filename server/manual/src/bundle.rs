//! Reads the folder `pages/` as one text. The build script and a debug binary both do so.

use std::path::Path;
use std::{fs, io};

/// Ends each name and each text in a bundle.
pub const SEPARATOR: char = '\0';

/// The pages that are linked one by one. Their links lack `.md`, so that no tool takes them for pages of their own.
const SINGLE_PAGES: [&str; 4] = ["README", "tutorial", "clients/typescript", "clients/python"];
/// Each Markdown file in these folders is a page.
const FOLDERS: [&str; 3] = ["guide", "operating", "reference"];

/// The name and the text of each page, in turn.
pub fn read(pages: &Path) -> io::Result<String> {
    let mut files = Vec::from(SINGLE_PAGES.map(str::to_owned));
    for folder in FOLDERS {
        for entry in fs::read_dir(pages.join(folder))? {
            let file = entry?.file_name().to_string_lossy().into_owned();
            // Editors leave other files there.
            if file.ends_with(".md") && !file.starts_with('.') {
                files.push(format!("{folder}/{file}"));
            }
        }
    }
    files.sort();

    let mut bundle = String::new();
    for file in files {
        bundle.push_str(file.trim_end_matches(".md"));
        bundle.push(SEPARATOR);
        bundle.push_str(&fs::read_to_string(pages.join(&file))?);
        bundle.push(SEPARATOR);
    }
    Ok(bundle)
}
