//! Work on a whole collection holds a few batches of its documents at a time, however large the documents are.

use crate::held::peak_bytes;
use crate::server::{Server, run};
use serde_json::{Value, json};
use vivarium_schema::Session;
use vivarium_schema::bulk::{Bulk, BulkReadOptions};
use vivarium_schema::database::ApplyOptions;
use vivarium_schema::plan::Limits;
use vivarium_schema::reinstate::{Choice, Restores};

const SHELF: &str = "type Shelf @collection { id: ID! name: String }";
const NOTE: &str = "type Note @collection { id: ID! page: Page! }";

/// The short pages come first, so that a job cannot tell the size of its next batch from its earlier batches.
const SHORT_PAGES: usize = 600;
const LONG_PAGES: usize = 48;
const LONG_PAGE_BYTES: usize = 256 << 10;
const PAGES: usize = SHORT_PAGES + LONG_PAGES;
/// A batch of 4 MiB, its migrated form, and a margin. The long pages have 12 MiB together.
const PEAK_BYTES_MAX: usize = 10 << 20;
const CACHE_BYTES: u64 = 1 << 20;

fn schema(page_fields: &str) -> String {
    format!("{SHELF} {NOTE} type Page @collection {{ id: ID! {page_fields} }}")
}

fn forced() -> ApplyOptions {
    ApplyOptions { force: true, ..ApplyOptions::default() }
}

/// The pages, and a note for each long page.
async fn library() -> Server {
    let server = Server::with_cache(&schema("number: Int text: String"), Limits::default(), CACHE_BYTES).await;
    let create = "mutation($data: [PageCreate!]!) { createPages(data: $data) { pages { id } } }";
    server.data(create, json!({ "data": vec![json!({ "number": 1 }); SHORT_PAGES] })).await;
    // A debug build parses text slowly, so each request has the text once.
    let pages = ["{ number: 2, text: $text }"; LONG_PAGES / 2].join(" ");
    let create = format!("mutation($text: String) {{ createPages(data: [{pages}]) {{ pages {{ id }} }} }}");
    for _ in 0..2 {
        let created = server.data(&create, json!({ "text": "x".repeat(LONG_PAGE_BYTES) })).await;
        let note = |page: &Value| json!({ "page": { "connect": page } });
        let notes = Vec::from_iter(created["createPages"]["pages"].as_array().unwrap().iter().map(note));
        let create = "mutation($data: [NoteCreate!]!) { createNotes(data: $data) { affectedCount } }";
        server.data(create, json!({ "data": notes })).await;
    }
    flush(&server).await;
    server
}

/// Moves the documents into files. A read from a memtable shares its bytes, and allocates nothing.
async fn flush(server: &Server) {
    server.database.node().store().unwrap().compact().await.unwrap();
}

/// The peak of each job.
#[derive(Default)]
struct Peaks {
    bytes: Vec<(&'static str, usize)>,
}

impl Peaks {
    async fn measure<T>(&mut self, name: &'static str, job: impl Future<Output = T>) -> T {
        let (result, bytes) = peak_bytes(job).await;
        self.bytes.push((name, bytes));
        result
    }

    fn assert_bounded(&self) {
        let has_read = |(_, bytes): &(&str, usize)| *bytes >= LONG_PAGE_BYTES;
        assert!(self.bytes.iter().all(has_read), "the measurement has missed a job: {:?}", self.bytes);
        assert!(self.bytes.iter().all(|(_, bytes)| *bytes <= PEAK_BYTES_MAX), "{:?}", self.bytes);
    }
}

/// The number of lines in the export of a collection.
async fn export(server: &Server, collection: &str) -> usize {
    let mut read = Bulk::of(&server.database).read(collection, BulkReadOptions::default()).await.unwrap();
    let mut lines = 0;
    loop {
        let mut chunk = Vec::new();
        let has_more = read.next(&mut chunk).await.unwrap();
        lines += String::from_utf8(chunk).unwrap().lines().count();
        if !has_more {
            return lines;
        }
    }
}

#[test]
fn jobs_that_read_large_documents_hold_few_of_them() {
    run(async {
        let server = library().await;
        let database = &server.database;
        let mut peaks = Peaks::default();

        let without_text = schema("number: Int");
        let changes = peaks.measure("diff", database.diff_schema(&without_text, None)).await.unwrap();
        assert!(changes[0].description.contains(&format!("{LONG_PAGES} of {PAGES} records")), "{changes:?}");

        let required = schema("number: Int! text: String");
        let dry_run = ApplyOptions { dry_run: true, ..forced() };
        peaks.measure("validation", database.apply_schema(&required, dry_run)).await.unwrap();

        let indexed = schema("number: Int @index text: String");
        peaks.measure("index build", database.apply_schema(&indexed, forced())).await.unwrap();

        let report = peaks.measure("verification", database.verify()).await.unwrap();
        assert_eq!(report.problems, [""; 0]);
        assert_eq!([report.documents, report.entries], [(PAGES + LONG_PAGES) as u64; 2]);

        assert_eq!(peaks.measure("export", export(&server, "Page")).await, PAGES);
        assert_eq!(peaks.measure("export of references", export(&server, "Note")).await, LONG_PAGES);
        peaks.assert_bounded();
    });
}

#[test]
fn jobs_that_rewrite_large_documents_hold_few_of_them() {
    run(async {
        let server = library().await;
        let database = &server.database;
        let admin = Session::admin();
        let mut peaks = Peaks::default();

        let converted = schema("number: String text: String");
        peaks.measure("backfill", database.apply_schema(&converted, forced())).await.unwrap();

        database.apply_schema(SHELF, forced()).await.unwrap();
        flush(&server).await;
        let choice = Choice { names: vec!["Page".to_owned()], accept_access: false };
        let report = peaks.measure("undrop", Restores::of(database).undrop(&admin, &choice, None)).await.unwrap();
        assert_eq!(report.records, PAGES as u64);
        let count = server.data(r#"{ pages(where: { number: { eq: "2" } }) { totalCount } }"#, json!({})).await;
        assert_eq!(count["pages"]["totalCount"], LONG_PAGES);

        let without_text = format!("{SHELF} type Page @collection {{ id: ID! number: String }}");
        database.apply_schema(&without_text, forced()).await.unwrap();
        flush(&server).await;
        let purged = peaks.measure("purge", database.purge_removed_fields(&admin)).await.unwrap();
        assert!(purged[0].records >= LONG_PAGES as u64, "{purged:?}");
        peaks.assert_bounded();
    });
}
