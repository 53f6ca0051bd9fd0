//! The manual as files, for the playground, the npm package and language models.

use crate::manual::Manual;
use crate::page::Page;
use crate::search::Hit;
use serde_json::{Map, Value, json};

const LLMS_HEAD: &str = "\
# Vivarium

> A GraphQL-first database. You declare collections, relations and access rules in a schema, and it serves a typed
> GraphQL API over them, with transactions, live queries and accounts.

In an app, the command is `npx vivarium`, also where a page says `cargo run --`. `vivarium docs search WORDS` searches
these pages.
";

/// The path and the text of each file.
pub struct Files(Vec<(String, String)>);

impl Files {
    pub fn new(manual: &Manual) -> Files {
        let mut files = vec![("llms.txt".to_owned(), llms(manual))];
        for page in manual.pages() {
            let root = "../".repeat(page.name.matches('/').count());
            let text = manual.relink(page, &page.text, |target, anchor| match anchor {
                "" => format!("{root}{}.md", target.name),
                _ => format!("{root}{}.md#{anchor}", target.name),
            });
            files.push((format!("{}.md", page.name), text));
        }
        Files(files)
    }

    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(path, text)| (path.as_str(), text.as_str()))
    }
}

/// An index that names the main sections of each page.
fn llms(manual: &Manual) -> String {
    let mut text = LLMS_HEAD.to_owned();
    for group in manual.pages().chunk_by(|one, next| one.group() == next.group()) {
        text += &format!("\n## {}\n\n", group[0].group());
        for page in group {
            let main = page.sections.iter().filter(|section| section.level == 2);
            let titles = Vec::from_iter(main.map(|section| section.title.as_str())).join("; ");
            let colon = if titles.is_empty() { "" } else { ": " };
            text += &format!("- [{}]({}.md){colon}{titles}\n", page.title(), page.name);
        }
    }
    text
}

impl Manual {
    /// The pages with their sections, and the address for each error code, as JSON.
    pub fn contents_json(&self) -> String {
        let pages = Vec::from_iter(self.pages().iter().map(page_json));
        let errors = self.error_codes().into_iter().map(|error| (error.code.to_owned(), error.address.into()));
        json!({ "pages": pages, "errors": Map::from_iter(errors) }).to_string()
    }

    /// The result of a search, as JSON.
    pub fn search_json(&self, query: &str) -> String {
        let hit_json =
            |hit: &Hit<'_>| json!({ "address": hit.address(), "title": hit.title(), "excerpt": hit.excerpt });
        Value::from_iter(self.search(query).iter().map(hit_json)).to_string()
    }
}

fn page_json(page: &Page) -> Value {
    let sections =
        page.sections[1..].iter().map(|it| json!({ "title": it.title, "anchor": it.anchor, "level": it.level }));
    json!({ "name": page.name, "title": page.title(), "group": page.group(), "sections": Value::from_iter(sections) })
}
