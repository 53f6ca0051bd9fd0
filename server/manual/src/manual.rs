//! All pages, and how an address or an error code leads to a text.
//!
//! Invariant: a text that leaves this crate links only to pages of the manual and to URLs.

use crate::bundle;
use crate::files::Files;
use crate::markdown;
use crate::page::Page;
use crate::search::{Hit, Index};
use std::path::Path;
use std::sync::OnceLock;

const EMBEDDED: &str = include_str!(concat!(env!("OUT_DIR"), "/bundle.txt"));

/// The page that lists the tasks and the other pages.
pub(crate) const HOME: &str = "README";
/// Each row of this page's table begins with an error code, and ends with a link to the page that explains it.
const ERRORS: &str = "reference/errors";

/// The manual.
pub struct Manual {
    pages: Vec<Page>,
    /// The path in the repository of each page.
    paths: Vec<String>,
    index: OnceLock<Index>,
    files: OnceLock<Files>,
}

/// What the manual says about an error code.
pub struct ErrorCode<'m> {
    /// The code, such as `FORBIDDEN`.
    pub code: &'m str,
    /// When the error occurs.
    pub cause: String,
    /// What to do about it. It may be empty.
    pub remedy: String,
    /// The page or section that explains it.
    pub address: String,
}

impl Manual {
    /// The manual of this binary. A debug build reads it from its checkout, so that an edit needs no new build.
    pub fn get() -> &'static Manual {
        static MANUAL: OnceLock<Manual> = OnceLock::new();
        MANUAL.get_or_init(|| {
            if cfg!(debug_assertions) {
                Manual::read_or_embedded(Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/pages")))
            } else {
                Manual::parse(EMBEDDED)
            }
        })
    }

    /// The pages of a folder like this crate's `pages/`, or the embedded ones if it cannot be read.
    pub fn read_or_embedded(folder: &Path) -> Manual {
        Manual::parse(bundle::read(folder).as_deref().unwrap_or(EMBEDDED))
    }

    fn parse(bundle: &str) -> Manual {
        let mut pages = Vec::new();
        let mut parts = bundle.split(bundle::SEPARATOR);
        while let (Some(name), Some(text)) = (parts.next(), parts.next()) {
            pages.push(Page::new(name, text));
        }

        let home = pages.iter().find(|page| page.name == HOME).expect("a bundle has all single pages").text.clone();
        pages.sort_by_cached_key(|page| {
            let group = ["guide", "operating", "reference", "clients"].iter().position(|it| page.name.starts_with(it));
            let path = page.path();
            let link = path.strip_prefix("docs/").map_or_else(|| format!("](../{path})"), |path| format!("]({path})"));
            (group, home.rfind(&link))
        });

        let paths = pages.iter().map(Page::path).collect();
        Manual { pages, paths, index: OnceLock::new(), files: OnceLock::new() }
    }

    /// The pages by their group, and within a group as the first page lists them.
    pub fn pages(&self) -> &[Page] {
        &self.pages
    }

    /// The page with this name. Its file's name, its path in the repository, and another case are also accepted.
    pub fn page(&self, name: &str) -> Option<&Page> {
        let name = name.trim_start_matches("../").trim_start_matches("docs/");
        let name = name.trim_end_matches("/README.md").trim_end_matches(".md");
        self.pages.iter().find(|page| page.name.eq_ignore_ascii_case(name))
    }

    /// The Markdown of a page, or of its section with this anchor. The targets of its links are addresses.
    pub fn text(&self, page: &Page, anchor: &str) -> Option<String> {
        Some(self.relink(page, page.text_from(anchor)?, Page::address))
    }

    /// Every error code.
    pub fn error_codes(&self) -> Vec<ErrorCode<'_>> {
        let Some(page) = self.page(ERRORS) else { return Vec::new() };
        page.text.lines().filter_map(|line| self.read_error_row(page, line)).collect()
    }

    /// The error code with this name.
    pub fn error_code(&self, code: &str) -> Option<ErrorCode<'_>> {
        self.error_codes().into_iter().find(|known| known.code == code)
    }

    fn read_error_row<'m>(&self, page: &Page, line: &'m str) -> Option<ErrorCode<'m>> {
        let [code, cause, remedy, .., see] = markdown::cells(line)[..] else { return None };
        let code = code.strip_prefix('`')?.strip_suffix('`')?;
        let target = page.resolve(markdown::links(see).first()?.target)?;
        Some(ErrorCode {
            code,
            cause: self.relink(page, cause, Page::address),
            remedy: self.relink(page, remedy, Page::address),
            address: self.pages[self.position(&target.path)?].address(target.anchor),
        })
    }

    /// The sections that match the words best, the best first.
    pub fn search(&self, query: &str) -> Vec<Hit<'_>> {
        self.index.get_or_init(|| Index::new(self)).search(self, query)
    }

    /// The manual as files: `llms.txt`, and each page as `NAME.md` with relative links.
    pub fn files(&self) -> impl Iterator<Item = (&str, &str)> {
        self.files.get_or_init(|| Files::new(self)).iter()
    }

    /// The position of the page that has this path in the repository.
    pub(crate) fn position(&self, path: &str) -> Option<usize> {
        self.paths.iter().position(|known| known == path)
    }

    /// A text of `page` in which `spell` has written the target of each link to a page. A link to another file of the
    /// repository becomes text, and images are left out.
    pub(crate) fn relink(&self, page: &Page, text: &str, spell: impl Fn(&Page, &str) -> String) -> String {
        markdown::replace_links(text, |link| {
            let label = link.label;
            if link.is_image {
                return String::new();
            }
            let Some(target) = page.resolve(link.target) else { return text[link.span.clone()].to_owned() };
            match self.position(&target.path) {
                Some(position) => format!("[{label}]({})", spell(&self.pages[position], target.anchor)),
                None if label.contains(&target.path) || target.path == "README.md" => label.to_owned(),
                None => format!("{label} (`{}` in Vivarium's source)", target.path),
            }
        })
    }
}
