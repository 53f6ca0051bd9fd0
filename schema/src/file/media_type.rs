//! Media types: their stored form, and those that a browser may show in place.

/// The type of a file that names none.
const UNKNOWN: &str = "application/octet-stream";
/// RFC 6838, section 4.2.
const PART_BYTES_MAX: usize = 127;

/// Whether a file's first bytes are those of a type.
type Signature = fn(&[u8]) -> bool;

/// The types that run no script in the origin that serves them. A signature here confirms a declared type, and may be too
/// weak to tell the type of unknown bytes.
const INLINE: [(&str, Signature); 8] = [
    ("image/png", |bytes| bytes.starts_with(b"\x89PNG\r\n\x1a\n")),
    ("image/jpeg", |bytes| bytes.starts_with(b"\xff\xd8\xff")),
    ("image/gif", |bytes| bytes.starts_with(b"GIF87a") || bytes.starts_with(b"GIF89a")),
    ("image/webp", |bytes| bytes.starts_with(b"RIFF") && has_at(bytes, 8, b"WEBP")),
    ("image/avif", |bytes| brands(bytes).any(|brand| brand == b"avif" || brand == b"avis")),
    // A tag, or the eleven bits that begin a frame.
    ("audio/mpeg", |bytes| bytes.starts_with(b"ID3") || matches!(bytes, [0xff, 0xe0..=0xff, ..])),
    ("video/mp4", |bytes| brands(bytes).next().is_some()),
    // Readers accept the header anywhere in the first kilobyte.
    ("application/pdf", |bytes| (0..1024).any(|at| has_at(bytes, at, b"%PDF-"))),
];

/// The types of ISO media files, by their first brand.
const BRANDS: [(&str, &[&[u8; 4]]); 5] = [
    ("image/heic", &[b"heic", b"heix"]),
    ("image/heif", &[b"mif1"]),
    ("audio/mp4", &[b"M4A "]),
    ("video/quicktime", &[b"qt  "]),
    ("video/mp4", &[b"isom", b"iso2", b"iso4", b"iso5", b"iso6", b"mp41", b"mp42", b"avc1", b"dash", b"M4V "]),
];

/// What uploaders declare when they do not know a file's type, or its registered name.
const VAGUE: [&str; 4] = [UNKNOWN, "image/jpg", "image/pjpeg", "image/x-png"];

/// Whether a browser may show a file of this type in place. Any other is served as an attachment.
pub fn is_inline(media_type: &str) -> bool {
    INLINE.iter().any(|(name, _)| *name == media_type)
}

/// The type to store. A browser takes the declared one from the file's extension, so the bytes win over a type that is
/// shown in place. They also win over a range, such as `image/*`.
pub(super) fn corrected<'t>(declared: &'t str, bytes: &[u8]) -> &'t str {
    let is_contradicted = INLINE.iter().any(|(name, has_signature)| *name == declared && !has_signature(bytes));
    if !is_contradicted && !declared.ends_with("/*") {
        return declared;
    }

    // A frame of layer III. Too many other files begin like this to overrule a vague type.
    let is_mp3 = matches!(bytes, [0xff, 0xe2 | 0xe3 | 0xf2 | 0xf3 | 0xfa | 0xfb, ..]);
    recognized(bytes).unwrap_or(if is_mp3 { "audio/mpeg" } else { UNKNOWN })
}

/// The type of the bytes, if the declared one is vague or missing, and the bytes tell it.
pub(super) fn refined(declared: Option<&str>, bytes: &[u8]) -> Option<&'static str> {
    if declared.is_none_or(|declared| VAGUE.contains(&declared)) { recognized(bytes) } else { None }
}

/// A type in lower case and without parameters; `None` if it is malformed.
pub(super) fn normalize(given: &str) -> Option<String> {
    let essence = given.split(';').next().unwrap_or_default().trim();
    if essence.is_empty() {
        return Some(UNKNOWN.to_owned());
    }
    let is_part = |part: &str| {
        (1..=PART_BYTES_MAX).contains(&part.len())
            && part.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"!#$&-^_.+".contains(&byte))
    };
    let (kind, subtype) = essence.split_once('/')?;
    let is_range = subtype == "*" && (kind == "*" || is_part(kind));
    (is_range || is_part(kind) && is_part(subtype)).then(|| essence.to_ascii_lowercase())
}

/// The type of the bytes, if they begin as files of no other type do.
fn recognized(bytes: &[u8]) -> Option<&'static str> {
    let picture = INLINE.iter().find(|(name, has_signature)| name.starts_with("image/") && has_signature(bytes));
    if let Some((name, _)) = picture {
        return Some(name);
    }
    if let Some(first) = brands(bytes).next() {
        return BRANDS.iter().find(|(_, brands)| brands.contains(&first)).map(|(name, _)| *name);
    }
    match bytes {
        // A tag, with its major version.
        [b'I', b'D', b'3', 2..=4, ..] => Some("audio/mpeg"),
        _ => bytes.starts_with(b"%PDF-").then_some("application/pdf"),
    }
}

fn has_at(bytes: &[u8], at: usize, wanted: &[u8]) -> bool {
    bytes.get(at..).is_some_and(|rest| rest.starts_with(wanted))
}

/// The words of the box `ftyp`, with which an ISO media file begins.
fn brands(bytes: &[u8]) -> impl Iterator<Item = &[u8; 4]> {
    let length = bytes.first_chunk().map_or(0, |length| u32::from_be_bytes(*length) as usize);
    let content = bytes.get(8..length).filter(|_| has_at(bytes, 4, b"ftyp")).unwrap_or_default();
    content.as_chunks::<4>().0.iter()
}
