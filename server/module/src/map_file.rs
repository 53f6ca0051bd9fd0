//! The source map that a bundle names, inline or in a file of its own.

use crate::{Bundle, folder_of, read_bytes};
use std::path::{Component, Path, PathBuf};
use vivarium_catalog::javascript::{SourceMap, split_map_url};

/// The bundle `text` of the file `path` with its map inline, whose sources are relative to `base`. `None` if it names
/// no map that can be read: it runs as well without.
pub(crate) fn embed(text: &str, path: &Path, base: &Path) -> Option<Bundle> {
    let (code, url) = split_map_url(text);
    let (map, map_path) = match url? {
        url if url.starts_with("data:") => (SourceMap::inline(text)?, path.to_owned()),
        url => {
            let map_path = Some(folder_of(path).join(url.replace("%20", " "))).filter(|it| it.is_file())?;
            (SourceMap::parse(&read_bytes(&map_path).ok()?)?, map_path)
        }
    };
    let (map_folder, base) = (folder_of(&map_path).canonicalize().ok()?, base.canonicalize().ok()?);
    let text = map.compact(|source| name_of_source(source, &map_folder, &base)).append_to(code);
    Some(Bundle { text, inputs: vec![path.to_owned(), map_path], note: None })
}

/// A name that tells nothing about the folders of this machine.
fn name_of_source(source: &str, map_folder: &Path, base: &Path) -> String {
    let source = source.trim_start_matches("file://").replace('\\', "/");
    if let Some(start) = source.rfind("node_modules/") {
        return source[start..].to_owned();
    }
    if map_folder == base && !source.starts_with('/') && !source.contains(':') {
        return source;
    }
    match map_folder.join(&source).canonicalize() {
        Ok(path) => relative(&path, base).display().to_string(),
        Err(_) => source.rsplit('/').next().unwrap_or_default().to_owned(),
    }
}

fn relative(path: &Path, base: &Path) -> PathBuf {
    let shared = path.components().zip(base.components()).take_while(|(one, other)| one == other).count();
    let up = base.components().skip(shared).map(|_| Component::ParentDir);
    up.chain(path.components().skip(shared)).collect()
}
