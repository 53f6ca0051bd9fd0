//! A page of the manual, its sections, and where its links lead.

use crate::markdown;
use std::ops::Range;

/// A page, as it stands in the repository.
pub struct Page {
    /// Its address, such as `guide/access`.
    pub name: String,
    pub(crate) text: String,
    /// The first one has the title of the page.
    pub sections: Vec<Section>,
}

/// A heading, and the text up to the next heading.
pub struct Section {
    /// The heading, without backticks.
    pub title: String,
    /// It is unique in its page, and empty for the first section.
    pub anchor: String,
    pub(crate) level: usize,
    pub(crate) span: Range<usize>,
}

/// A path in the repository, with the anchor of a link.
pub struct Target<'t> {
    pub path: String,
    pub anchor: &'t str,
}

impl Page {
    pub(crate) fn new(name: &str, text: &str) -> Page {
        let mut sections = vec![Section { title: name.to_owned(), anchor: String::new(), level: 1, span: 0..0 }];
        for line in markdown::lines(text) {
            match line.heading() {
                Some((_, title)) if line.start == 0 => sections[0].title = title.replace('`', ""),
                Some((level, title)) => {
                    let anchor = unused_anchor(&sections, title);
                    sections.push(Section { title: title.replace('`', ""), anchor, level, span: line.start..0 });
                }
                None => {}
            }
            sections.last_mut().expect("a page has a first section").span.end = line.start + line.text.len();
        }
        Page { name: name.to_owned(), text: text.to_owned(), sections }
    }

    /// Its first heading.
    pub fn title(&self) -> &str {
        &self.sections[0].title
    }

    /// The heading under which an index lists the page.
    pub fn group(&self) -> &'static str {
        match self.name.split_once('/') {
            None => "First steps",
            Some(("guide", _)) => "Guide",
            Some(("operating", _)) => "Operating",
            Some(("clients", _)) => "Client libraries",
            Some(_) => "Reference",
        }
    }

    /// The address of the section with this anchor.
    pub fn address(&self, anchor: &str) -> String {
        if anchor.is_empty() { self.name.clone() } else { format!("{}#{anchor}", self.name) }
    }

    /// The text of a section with its subsections. For the first section, that is the whole page.
    pub(crate) fn text_from(&self, anchor: &str) -> Option<&str> {
        let mut sections = self.sections.iter();
        let first = sections.find(|section| section.anchor == anchor)?;
        let next = sections.find(|section| section.level <= first.level);
        Some(&self.text[first.span.start..next.map_or(self.text.len(), |next| next.span.start)])
    }

    /// Its path in the repository.
    pub(crate) fn path(&self) -> String {
        if self.name.starts_with("clients/") {
            format!("{}/README.md", self.name)
        } else {
            format!("docs/{}.md", self.name)
        }
    }

    /// Where a link of this page leads; `None` for a URL.
    pub(crate) fn resolve<'t>(&self, link: &'t str) -> Option<Target<'t>> {
        if link.contains(':') {
            return None;
        }
        let (relative, anchor) = link.split_once('#').unwrap_or((link, ""));
        let own = self.path();
        if relative.is_empty() {
            return Some(Target { path: own, anchor });
        }

        let mut parts = Vec::from_iter(own.split('/'));
        parts.pop();
        for part in relative.split('/') {
            match part {
                ".." => parts.truncate(parts.len().saturating_sub(1)),
                "." | "" => {}
                _ => parts.push(part),
            }
        }
        Some(Target { path: parts.join("/"), anchor })
    }
}

/// A repeated heading gets a number, as on GitHub.
fn unused_anchor(sections: &[Section], title: &str) -> String {
    let plain = markdown::anchor(title);
    let mut anchor = plain.clone();
    let mut repeats = 0;
    while sections.iter().any(|section| section.anchor == anchor) {
        repeats += 1;
        anchor = format!("{plain}-{repeats}");
    }
    anchor
}
