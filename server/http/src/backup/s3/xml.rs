//! Reads the XML responses of S3.

use roxmltree::{Document, Node};

/// The document in a response, if it is whole and has this root.
pub(super) fn parse<'t>(text: &'t str, root: &str) -> Option<Document<'t>> {
    // A store sends spaces to keep the connection open while it completes an upload.
    let document = Document::parse(text.trim_start()).ok()?;
    let has_root = document.root_element().has_tag_name(root);
    has_root.then_some(document)
}

/// The text of the first child element with this name.
pub(super) fn child<'d>(parent: Node<'d, '_>, name: &str) -> Option<&'d str> {
    parent.children().find(|child| child.has_tag_name(name))?.text()
}

pub(super) fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;")
}
