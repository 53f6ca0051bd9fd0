//! The name of a file as it is stored.
//!
//! Invariant: a name that is stored once is stored unchanged the next time.

/// What file systems allow.
const NAME_BYTES_MAX: usize = 255;
/// With its dot. A longer end of a name is no extension.
const EXTENSION_BYTES_MAX: usize = 32;

/// A name without folders and control characters, and shortened before its extension; `None` if nothing is left.
pub(super) fn normalize(given: &str) -> Option<String> {
    // The marks that turn text around can disguise an extension.
    let is_dropped =
        |each: char| each.is_control() || matches!(each, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    let mut name = given.rsplit(['/', '\\']).next()?.replace(is_dropped, "");
    if name.len() > NAME_BYTES_MAX {
        let dot = name.rfind('.').filter(|dot| name.len() - dot <= EXTENSION_BYTES_MAX);
        let stem_end = dot.unwrap_or(name.len());
        let kept = name.floor_char_boundary(NAME_BYTES_MAX - (name.len() - stem_end));
        name.replace_range(kept..stem_end, "");
    }
    (!matches!(name.as_str(), "" | "." | "..")).then_some(name)
}
