//! The scalar `Upload`, and the bytes that a request brings for it.
//!
//! An upload has its bytes in base64, or names them by their digest. So variables, idempotency keys and functions carry
//! a file of a multipart request without holding it.

use super::{File, FileAddress, media_type, name};
use crate::{Input, hex, scalar};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use std::fmt;
use std::sync::Arc;
use vivarium_storage::meter::BodyClaim;

const NAMELESS: &str = "The file needs a name.";

/// The bytes of a file with their digest. Cheap to clone.
#[derive(Clone)]
pub struct Content(Arc<(String, Vec<u8>)>);

/// The files of a multipart request, with the memory that they have in the node's budget. Cheap to clone.
#[derive(Clone, Default)]
pub struct Uploads(Option<Arc<(Vec<Content>, Option<BodyClaim>)>>);

/// An input of the type `Upload`: a new file, or some members of one that was read.
#[derive(Clone, Debug, Default)]
pub(crate) struct Upload {
    url: Option<String>,
    name: Option<String>,
    media_type: Option<String>,
    size: Option<usize>,
    sha256: Option<String>,
    content: Option<Content>,
    /// Whether `name` or `media_type` differs from the input in more than its spelling.
    is_corrected: bool,
}

impl Content {
    /// Computes the digest.
    pub fn new(bytes: Vec<u8>) -> Content {
        Content(Arc::new((hex(&Sha256::digest(&bytes)), bytes)))
    }

    /// The digest, in hexadecimal.
    pub fn sha256(&self) -> &str {
        &self.0.0
    }

    /// The bytes.
    pub fn bytes(&self) -> &[u8] {
        &self.0.1
    }

    /// The `Upload` that stands for these bytes in variables. It has the name and the type that would be stored, so that a
    /// function judges those. What cannot be corrected stays, and is refused with the path of its input.
    pub fn as_upload(&self, given_name: &str, given_type: &str) -> Value {
        let name = name::normalize(given_name).unwrap_or_default();
        let declared = media_type::normalize(given_type).unwrap_or_else(|| given_type.to_owned());
        let refined = media_type::refined(Some(&declared), self.bytes());
        let corrected = refined.unwrap_or_else(|| media_type::corrected(&declared, self.bytes()));
        let media_type = if corrected == declared { given_type } else { corrected };
        json!({ "name": name, "type": media_type, "size": self.bytes().len(), "sha256": self.sha256() })
    }
}

impl Uploads {
    /// The claim ends when nothing has the files any more.
    pub fn new(files: Vec<Content>, claim: Option<BodyClaim>) -> Uploads {
        Uploads(Some(Arc::new((files, claim))))
    }

    /// Lowers the claim to the size of the files and `text_bytes`, for a request that keeps no more while it waits.
    pub fn shrink_claim(&self, text_bytes: usize) {
        if let Some((files, Some(claim))) = self.0.as_deref() {
            let file_bytes: usize = files.iter().map(|file| file.bytes().len()).sum();
            claim.shrink(file_bytes + text_bytes);
        }
    }

    fn files(&self) -> &[Content] {
        self.0.as_ref().map_or(&[][..], |held| held.0.as_slice())
    }
}

impl fmt::Debug for Content {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.bytes().len())
    }
}

impl fmt::Debug for Uploads {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.files().fmt(f)
    }
}

impl Upload {
    /// The error is a sentence.
    pub(crate) fn parse(input: &Input) -> Result<Upload, String> {
        let Input::Object(members) = input.source() else {
            return Err(format!(
                "An upload is a file of a multipart request, or {{ name, type, base64 }}, not {}.",
                scalar::found(input)
            ));
        };
        let mut upload = Upload::default();
        for (member, value) in members {
            match (member.as_str(), value.source()) {
                ("__typename", _) => {}
                ("url", Input::String(url)) => upload.url = Some(url.clone()),
                ("name", Input::String(given)) => {
                    let name = name::normalize(given).ok_or(NAMELESS)?;
                    upload.is_corrected = name != *given;
                    upload.name = Some(name);
                }
                ("type", Input::String(given)) => {
                    let malformed = "The type of a file is a media type, such as image/png.";
                    upload.media_type = Some(media_type::normalize(given).ok_or(malformed)?);
                }
                ("size", Input::Int(size)) => upload.size = Some(usize::try_from(*size).unwrap_or(usize::MAX)),
                ("sha256", Input::String(digest)) => upload.sha256 = Some(digest.clone()),
                ("base64", Input::String(text)) => {
                    let bytes = BASE64_STANDARD.decode(text).map_err(|_| "base64 is not base64 with padding.")?;
                    upload.content = Some(Content::new(bytes));
                }
                ("url" | "name" | "type" | "size" | "sha256" | "base64", other) => {
                    return Err(format!("The {member} of an upload cannot be {}.", scalar::found(other)));
                }
                _ => return Err(format!("An upload has no {member:.40}: it has name, type and base64.")),
            }
        }
        if let Some(content) = &upload.content {
            upload.check_against(content)?;
            upload.size = Some(content.bytes().len());
            upload.sha256 = Some(content.sha256().to_owned());
            if let Some(declared) = &mut upload.media_type {
                let corrected = media_type::corrected(declared, content.bytes()).to_owned();
                upload.is_corrected |= corrected != *declared;
                *declared = corrected;
            }
        }
        Ok(upload)
    }

    /// Replaces a vague type by that of its bytes in base64. This is for what callers send: an import keeps the type
    /// that was exported, and a function the type that it has chosen.
    pub(crate) fn refine_type(&mut self) {
        let Some(content) = &self.content else { return };
        if let Some(refined) = media_type::refined(self.media_type.as_deref(), content.bytes()) {
            self.media_type = Some(refined.to_owned());
            self.is_corrected = true;
        }
    }

    /// Gives a caller's file in base64 the name and the type that would be stored, so that a function judges those. An
    /// invalid one stays, and is refused when the function passes it on.
    pub(super) fn correct(input: &mut Input) {
        let Ok(mut upload) = Upload::parse(input) else { return };
        upload.refine_type();
        if !upload.is_corrected || upload.content.is_none() {
            return;
        }

        let Input::Object(mut members) = input.source().clone() else { return };
        members.retain(|(member, _)| member != "name" && member != "type");
        members.extend(upload.name.map(|name| ("name".to_owned(), Input::String(name))));
        members.extend(upload.media_type.map(|media_type| ("type".to_owned(), Input::String(media_type))));
        *input = Input::Object(members);
    }

    /// Whether it identifies a stored file, and contradicts it in nothing.
    pub(crate) fn is(&self, stored: &File) -> bool {
        let agrees = |given: &Option<String>, stored: &str| given.as_deref().is_none_or(|given| given == stored);
        (self.url.is_some() || self.sha256.is_some())
            && self.url.as_deref().is_none_or(|url| FileAddress::of_url(url) == FileAddress::of_url(&stored.url))
            && agrees(&self.name, &stored.name)
            && agrees(&self.media_type, &stored.media_type)
            && agrees(&self.sha256, &stored.sha256)
            && self.size.is_none_or(|size| size == stored.size)
    }

    /// Whether it is stored with another name or type than the input has.
    pub(crate) fn is_corrected(&self) -> bool {
        self.is_corrected
    }

    /// The members that it gives.
    pub(crate) fn members(&self) -> File {
        File {
            url: self.url.clone().unwrap_or_default(),
            name: self.name.clone().unwrap_or_default(),
            media_type: self.media_type.clone().or_else(|| media_type::normalize("")).unwrap_or_default(),
            size: self.size.unwrap_or_default(),
            sha256: self.sha256.clone().unwrap_or_default(),
        }
    }

    /// The URL of the stored file that it names, unless it has bytes in base64.
    pub(crate) fn stored_url(&self) -> Option<&str> {
        self.url.as_deref().filter(|_| self.content.is_none())
    }

    /// A stored file under the name that it gives, if any; `None` if it contradicts the file in another member.
    pub(crate) fn renamed(&self, stored: &File) -> Option<File> {
        let unnamed = Upload { name: None, ..self.clone() };
        let name = self.name.clone().unwrap_or_else(|| stored.name.clone());
        unnamed.is(stored).then(|| File { name, ..stored.clone() })
    }

    /// Its bytes, if it has them in base64 or the request has them.
    pub(crate) fn content<'a>(&'a self, uploads: &'a Uploads) -> Option<&'a Content> {
        let attached = || uploads.files().iter().find(|content| self.sha256.as_deref() == Some(content.sha256()));
        self.content.as_ref().or_else(attached)
    }

    /// The new file that it stands for, without a URL. The error is a sentence.
    pub(crate) fn resolve(&self, uploads: &Uploads) -> Result<(File, Content), String> {
        let content = self.content(uploads).ok_or(
            "The upload has no bytes in this request, and is not the file that the field has. Send a file in a \
             multipart request, or { name, type, base64 }: a stored file cannot be changed or copied.",
        )?;
        self.check_against(content)?;
        let file = File { size: content.bytes().len(), ..self.members() };
        if self.name.is_none() {
            return Err(NAMELESS.to_owned());
        }
        // An input can name the bytes of a part with another type than the part has.
        if media_type::corrected(&file.media_type, content.bytes()) != file.media_type {
            return Err(format!("The file does not begin as {} does: upload it with its real type.", file.media_type));
        }
        Ok((file, content.clone()))
    }

    fn check_against(&self, content: &Content) -> Result<(), String> {
        let is_right = self.size.is_none_or(|size| size == content.bytes().len())
            && self.sha256.as_deref().is_none_or(|digest| digest == content.sha256());
        if is_right { Ok(()) } else { Err("The size or the sha256 of the upload is not that of its bytes.".to_owned()) }
    }
}
