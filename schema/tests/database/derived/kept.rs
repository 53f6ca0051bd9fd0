//! A derived value that becomes plain keeps its values.

use super::model::Model;
use super::{FOLDERS, folders, of};
use crate::fixtures::rng::Rng;
use crate::live::fixture::*;
use crate::schema_change::cluster::soon;
use vivarium_catalog::migrate::Migration;
use vivarium_consensus::{CommitOptions, Consistency};
use vivarium_schema::database::ApplyOptions;
use vivarium_schema::internals::transitional;
use vivarium_schema::{Catalog, sdl};
use vivarium_storage::Space;
use vivarium_storage::engine::catalog_key;
use vivarium_storage::runtime::mutation_testing::law_seeds;

const WRITES: usize = 12;
/// The fields that become plain. Each has a twin that stays computed.
const KEPT: [(&str, &str); 7] = [
    ("Int", "sum(subtree.total)"),
    ("Int", "max(bigNotes.size)"),
    ("Int", "count(links.links)"),
    ("Int", "total - exit.rank"),
    ("Int", "count(busy)"),
    ("String", "topNote.name"),
    ("String", "join(rankedLinks.name, ',')"),
];
const BUSY: &str = r#"busy: [Folder!]! @computed(expr: "links", where: { notes: { some: { size: { gt: 4 } } }, parent: { rank: { gt: 2 } } })"#;

fn schema(is_plain: bool) -> String {
    let fields = KEPT.iter().enumerate().map(|(at, (kind, expression))| {
        let computed = format!("@computed(expr: {expression:?})");
        format!("twin{at}: {kind} {computed} kept{at}: {kind} {}\n", if is_plain { "" } else { computed.as_str() })
    });
    format!("{FOLDERS} extend type Folder {{ touched: Boolean {BUSY} {} }}", String::from_iter(fields))
}

#[test]
fn a_value_that_becomes_plain_is_kept_in_its_new_type_and_index() {
    let app = folders();
    let apply = |schema: &str| {
        let options = ApplyOptions { force: true, ..ApplyOptions::default() };
        app.runtime.block_on(app.server.database.apply_schema(schema, options))
    };
    let declared = r#"deepTotal: Int! @computed(expr: "sum(subtree.total)")"#;
    let refusal = apply(&FOLDERS.replace(declared, "deepTotal: Date!")).unwrap_err().to_string();
    assert!(refusal.contains("holds a value in deepTotal that does not fit"), "{refusal}");

    let plain = r#"deep: BigInt! @default(value: 0) @index @rename(from: "deepTotal")"#;
    let plan = format!("{:?}", apply(&FOLDERS.replace(declared, plain)).unwrap().changes);
    assert!(
        plan.contains("records keep the values") && plan.contains("rules hide") && !plan.contains("Removes"),
        "{plan}"
    );
    assert_eq!(app.admin().values("{ folders(orderBy: { deep: DESC }) { nodes { name deep } } }"), "a 23 b 6 c 1 d 0");
    app.admin().write(r#"deleteNote(by: { name: "c1" })"#);
    assert_eq!(app.admin().values(&of("a", "deep")), "23");
    assert_eq!(app.runtime.block_on(app.server.database.verify()).unwrap().problems, Vec::<String>::new());
}

/// No backfill runs: one write migrates each folder, and the drawn writes must then keep its values current.
#[tokio::test]
async fn writes_during_the_change_reach_the_kept_values() {
    for seed in law_seeds(1, 2) {
        let rng = &mut Rng::new(seed);
        let host = Host::open(&schema(false)).await;
        let db = &host.main;
        let admin = &Session::admin();
        let (mut model, fields) = Model::draw(rng);
        values(&ask(db, admin, &format!("mutation {{ {fields} }}")).await);
        let previous = sdl::declare(&schema(false), None).unwrap();
        let target = sdl::declare(&schema(true), Some(&previous)).unwrap();
        let changing = transitional(Migration { previous: &previous, target: &target, lossy: false });
        let changed = Catalog { conversions: Vec::new(), ..target };
        let mut writes = vec![r#"updateFolders(where: { name: { ne: "" } }, data: { touched: true })"#.to_owned()];
        writes.extend((0..WRITES).map(|_| model.draw_change(rng)));
        writes.extend(
            ["deleteNotes(where: { size: { gt: 6 } })", r#"deleteFolder(by: { name: "03" })"#].map(str::to_owned),
        );
        let selection = |name: &str| String::from_iter((0..KEPT.len()).map(|at| format!("{name}{at} ")));
        let query = |name: &str| format!("{{ folders {{ nodes {{ {} }} }} }}", selection(name));
        for field in writes {
            serve(db, &changing).await;
            write(db, &field).await;
            serve(db, &changed).await;
            let kept = values(&ask(db, admin, &query("kept")).await);
            assert_eq!(kept, values(&ask(db, admin, &query("twin")).await), "seed {seed}, after {field}");
        }
        host.node().close().await.unwrap();
    }
}

/// Stores a catalog as a schema change does.
async fn serve(db: &Database, catalog: &Catalog) {
    let mut transaction = db.node().begin(Consistency::Strong, soon()).await.unwrap();
    transaction.put(Space::Meta, catalog_key(db.id()), serde_json::to_vec(catalog).unwrap());
    transaction.commit(CommitOptions::default(), soon()).await.unwrap();
}
