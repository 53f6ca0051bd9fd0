//! Makes up files. Their first bytes agree with their media type, because the server corrects a type that they contradict.

use super::to_json;
use crate::catalog::{FileMember, Scalar};
use crate::{Input, scalar};
use serde_json::{Value as Json, json};
use vivarium_storage::Value;

/// The largest file that is made up to satisfy a check of its size. In base64 it fits into a request.
const BYTES_MAX: usize = 512 << 10;

/// Media types with the first bytes of their files. The server looks at those of no other type.
const SIGNATURES: [(&str, &[u8]); 9] = [
    ("image/png", b"\x89PNG\r\n\x1a\n"),
    ("image/jpeg", b"\xff\xd8\xff"),
    ("image/gif", b"GIF89a"),
    ("image/webp", b"RIFF\0\0\0\0WEBP"),
    ("image/avif", b"\0\0\0\x0cftypavif"),
    ("audio/mpeg", b"ID3"),
    ("video/mp4", b"\0\0\0\x0cftypisom"),
    ("application/pdf", b"%PDF-"),
    ("text/plain", b""),
];

/// A small picture, which most checks of files take.
pub(super) fn plain(stem: &str, number: u64) -> Json {
    file(&format!("{stem}-{number}.png"), "image/png", plain_size(number), number)
}

/// Files whose types, sizes and names are near the operands of a field's checks.
pub(super) fn suggested(stem: &str, number: u64, operands: &[(&str, &Input)]) -> Vec<Json> {
    let mut types = Vec::from_iter(SIGNATURES.map(|(media_type, _)| media_type));
    let mut sizes = vec![plain_size(number)];
    let mut names = vec![format!("{stem}-{number}")];
    for (operator, operand) in operands {
        match operand {
            Input::String(text) if text.contains('/') && matches!(*operator, "eq" | "in") => types.push(text),
            Input::String(text) => names.extend([format!("{stem}-{number}{text}"), text.clone()]),
            // The small file meets an upper bound that is this high.
            Input::Int(size) if matches!(*operator, "lt" | "lte") && *size > plain_size(number) as i64 => {}
            Input::Int(size) => {
                let near = [size.saturating_sub(1), *size, size.saturating_add(1)];
                let near = near.into_iter().filter_map(|size| usize::try_from(size).ok());
                sizes.extend(near.filter(|size| *size <= BYTES_MAX));
            }
            _ => {}
        }
    }
    // The caller takes the first that fits, so each allowed type must come first for some number.
    let first = number as usize % types.len();
    types.rotate_left(first);
    sizes.sort_by_key(|size| size.abs_diff(plain_size(number)));
    let mut files = Vec::new();
    for size in sizes {
        for media_type in &types {
            files.extend(names.iter().map(|name| file(name, media_type, size, number)));
        }
    }
    files
}

/// The value that checks see of an upload, without its URL and its digest.
pub(super) fn stored(upload: &Json) -> Option<Value> {
    let base64 = Input::String(upload["base64"].as_str()?.to_owned());
    let Value::Bytes(bytes) = scalar::coerce(Scalar::Bytes, None, &base64).ok()? else { return None };
    Some(Value::Record(vec![
        (FileMember::NAME, Value::String(upload["name"].as_str()?.to_owned())),
        (FileMember::TYPE, Value::String(upload["type"].as_str()?.to_owned())),
        (FileMember::SIZE, Value::Int(bytes.len() as i64)),
    ]))
}

fn plain_size(number: u64) -> usize {
    16 + number as usize % 32 * 8
}

/// It is larger than `size` if its signature is.
fn file(name: &str, media_type: &str, size: usize, number: u64) -> Json {
    let known = SIGNATURES.iter().find(|(known, _)| *known == media_type);
    let mut bytes = known.map_or_else(Vec::new, |(_, signature)| signature.to_vec());
    bytes.extend(number.to_be_bytes().into_iter().cycle().take(size.saturating_sub(bytes.len())));
    json!({ "name": name, "type": media_type, "base64": to_json(Scalar::Bytes, &Value::Bytes(bytes)) })
}
