//! The files that file managers and operating systems leave in any folder.

/// In lower case: these file systems ignore case.
const NAMES: [&str; 18] = [
    "$recycle.bin",
    ".apdisk",
    ".appledouble",
    ".directory",
    ".documentrevisions-v100",
    ".ds_store",
    ".fseventsd",
    ".localized",
    ".spotlight-v100",
    ".temporaryitems",
    ".volumeicon.icns",
    "@eadir",
    "desktop.ini",
    "ehthumbs.db",
    "icon\r",
    "lost+found",
    "system volume information",
    "thumbs.db",
];
/// AppleDouble files, and the trash folders of macOS and Linux.
const PREFIXES: [&str; 2] = ["._", ".trash"];

/// Whether a file or folder has such a name. None of ours has.
pub(crate) fn is_stray(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    NAMES.contains(&name.as_str()) || PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}
