//! The body of a `ctx.fetch` that is a file or a multipart form.
//!
//! The request has only the text around the files. The sender inserts their bytes, as it inserts secrets.
//! Invariant: no name or value is read as syntax, because names are escaped, and no form can contain its boundary.

use super::Outgoing;
use super::encoding::{Field, Fields, GivenSecret, Part, SecretSlot, text};
use crate::database::hash::hash;
use crate::file::{Content, FILES_MAX, File};
use crate::hex;
use serde_json::Value;

const CONTENT_TYPE: &str = "content-type";
/// About what the boundary and the header of one part take.
const FRAMING_BYTES: usize = 100;

/// A body whose files are not read yet. Each file is the JSON that the code has given for it.
pub(super) enum Payload {
    File(String),
    Form(Vec<FormPart>),
}

pub(super) struct FormPart {
    name: String,
    value: PartValue,
}

enum PartValue {
    /// With the name of the secret that follows the text, if any.
    Text(String, Option<String>),
    File(String),
}

/// The bytes of a file, with their place in the body of a request. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Attachment {
    pub(super) offset: usize,
    pub(super) content: Content,
}

impl Payload {
    /// A multipart form. The error is a message fragment.
    pub(super) fn form(fields: &Fields, secrets: &[GivenSecret]) -> Result<Payload, String> {
        if secrets.iter().any(|secret| matches!(secret.at.as_slice(), [option, _, _, ..] if option == "multipart")) {
            return Err("a secret in multipart must be the whole value of a field".to_owned());
        }

        let mut parts = Vec::new();
        for Field { step, name, value } in &fields.0 {
            let secret = secrets.iter().find(|secret| secret.at == ["multipart", step.as_str()]);
            let value = match value {
                Value::Object(_) => PartValue::File(value.to_string()),
                Value::Array(_) => return Err(format!("{name:?} in multipart is a list of lists")),
                _ => PartValue::Text(text(value).unwrap_or_default(), secret.map(|secret| secret.name.clone())),
            };
            parts.push(FormPart { name: name.clone(), value });
        }

        let form = Payload::Form(parts);
        if form.files().len() > FILES_MAX {
            return Err(format!("a request has at most {FILES_MAX} files"));
        }
        Ok(form)
    }

    /// Refuses a request that cannot have this body. The error is a message fragment.
    pub(super) fn check(&self, request: &Outgoing) -> Result<(), String> {
        if request.method == "GET" {
            return Err("a GET request has no body".to_owned());
        }
        if matches!(self, Payload::Form(_)) && has_content_type(request) {
            return Err(
                "multipart sets the header content-type, which specifies its boundary: leave that out".to_owned()
            );
        }
        Ok(())
    }

    /// Its files, in order.
    pub(super) fn files(&self) -> Vec<String> {
        let file_of = |part: &FormPart| match &part.value {
            PartValue::File(file) => Some(file.clone()),
            PartValue::Text(..) => None,
        };
        match self {
            Payload::File(file) => vec![file.clone()],
            Payload::Form(parts) => parts.iter().filter_map(file_of).collect(),
        }
    }

    /// Its size without the files that it only names.
    pub(super) fn bytes(&self) -> usize {
        let of_part = |part: &FormPart| {
            let (PartValue::Text(value, _) | PartValue::File(value)) = &part.value;
            FRAMING_BYTES + part.name.len() + value.len()
        };
        match self {
            Payload::File(file) => file.len(),
            Payload::Form(parts) => parts.iter().map(of_part).sum(),
        }
    }

    /// Makes it the body of `request`. `files` has one item for each of [`Payload::files`].
    pub(super) fn write(&self, request: &mut Outgoing, files: &[(File, Content)]) -> Vec<Attachment> {
        if let Payload::Form(parts) = self {
            return write_form(request, parts, files);
        }

        let (file, content) = &files[0];
        if !has_content_type(request) {
            request.headers.push((CONTENT_TYPE.to_owned(), file.media_type.clone()));
        }
        request.body = Some(String::new());
        vec![Attachment { offset: 0, content: content.clone() }]
    }
}

/// As RFC 7578 describes it.
fn write_form(request: &mut Outgoing, parts: &[FormPart], files: &[(File, Content)]) -> Vec<Attachment> {
    let boundary = boundary_of(parts, files);
    let mut body = String::new();
    let mut attachments = Vec::new();
    for FormPart { name, value } in parts {
        body.push_str(&format!("--{boundary}\r\nContent-Disposition: form-data; name=\"{}\"", escaped(name)));
        match value {
            PartValue::Text(value, secret) => {
                body.push_str("\r\n\r\n");
                body.push_str(value);
                if let Some(name) = secret {
                    request.secrets.push(SecretSlot { name: name.clone(), part: Part::Multipart, offset: body.len() });
                }
            }
            PartValue::File(_) => {
                let (file, content) = &files[attachments.len()];
                let file_name = escaped(&file.name);
                body.push_str(&format!("; filename=\"{file_name}\"\r\nContent-Type: {}\r\n\r\n", file.media_type));
                attachments.push(Attachment { offset: body.len(), content: content.clone() });
            }
        }
        body.push_str("\r\n");
    }
    body.push_str(&format!("--{boundary}--\r\n"));

    request.headers.push((CONTENT_TYPE.to_owned(), format!("multipart/form-data; boundary={boundary}")));
    request.body = Some(body);
    attachments
}

/// A digest of the content, so that equal forms have equal bytes: a service may compare those under an idempotency key.
fn boundary_of(parts: &[FormPart], files: &[(File, Content)]) -> String {
    let mut texts = Vec::new();
    for FormPart { name, value } in parts {
        let (PartValue::Text(value, _) | PartValue::File(value)) = value;
        texts.extend([name.as_bytes(), value.as_bytes()]);
    }
    for (file, content) in files {
        texts.extend([file.name.as_bytes(), file.media_type.as_bytes(), content.sha256().as_bytes()]);
    }
    format!("vivarium-{:.32}", hex(&hash(texts.into_iter())))
}

/// A name as browsers write it between quotes.
fn escaped(name: &str) -> String {
    name.replace('\n', "%0A").replace('\r', "%0D").replace('"', "%22")
}

fn has_content_type(request: &Outgoing) -> bool {
    request.headers.iter().any(|(name, _)| name == CONTENT_TYPE)
}
