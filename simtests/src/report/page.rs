//! Assembles markup, styles, script and data into one HTML file.

use super::PageData;

/// The whole page.
pub fn page(page_data: &PageData) -> String {
    // `<` could close the element that holds the data.
    let data = serde_json::to_string(page_data).expect("the page data is serializable").replace('<', "\\u003c");
    let script = concat!(
        include_str!("scene.js"),
        include_str!("details.js"),
        include_str!("application.js"),
        include_str!("events.js"),
        include_str!("page.js")
    );
    let parts = [
        ("/*styles*/", include_str!("page.css")),
        ("/*script*/", script),
        ("/*title*/", &page_data.title.replace('&', "&amp;").replace('<', "&lt;").replace('*', "&ast;")),
        // The data is substituted last, so that it is not searched for placeholders.
        ("/*data*/", &data),
    ];
    parts.iter().fold(include_str!("page.html").to_owned(), |page, (hole, part)| page.replacen(hole, part, 1))
}
