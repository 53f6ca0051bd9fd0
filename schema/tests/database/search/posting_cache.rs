//! A database with posting lists and columns answers a search as one without, and records the same reads.

use super::*;
use crate::fixtures::rng::Rng;
use crate::fixtures::server::run;
use vivarium_schema::access::Principal;
use vivarium_schema::plan::Limits;
use vivarium_storage::runtime::mutation_testing::law_seeds;

mod planted_bugs {
    crate::fixtures::planted_bugs::killed_by! {
        in "search::posting_cache::";
        posting_list_misses_writes: "the_caches_change_no_search",
        posting_list_lacks_own_writes: "the_caches_change_no_search",
    }
}

const SCHEMA: &str = r#"
    type Note @collection @history(retain: "P1D") @access(to: [READ], role: "public", where: { rank: { gt: 0 } }) {
      id: ID! name: String! @unique rank: Int title: String @index(kind: TRIGRAM) text: String @search(language: "en")
    }"#;
const WORDS: [&str; 7] = ["wave", "waves", "waving", "wing", "shock", "shocks", "calm"];
const STEPS: u64 = 120;
const NOTES_AT_FIRST: usize = 150;

fn data(rng: &mut Rng) -> String {
    let mut text = |count: usize| Vec::from_iter((0..count).map(|_| *rng.pick(&WORDS))).join(" ");
    format!("title: {:?} text: {:?} rank: {}", text(2), text(3), rng.below(3))
}

fn list(rng: &mut Rng) -> String {
    let (one, other) = (*rng.pick(&WORDS), *rng.pick(&["", "wing", "shcok", "wa"]));
    let arguments = match rng.below(5) {
        0 => format!(r#"where: {{ title: {{ contains: "{one} {other}" }} }}"#),
        1 => format!(r#"where: {{ text: {{ matches: "{one}" }}, title: {{ endsWith: "ing" }} }}"#),
        2 => format!(r#"search: {{ text: "{one} {other}", prefix: true }}, where: {{ rank: {{ lt: 2 }} }}"#),
        _ => format!(r#"search: {{ text: "{one} {other}" }}"#),
    };
    format!("notes({arguments}, first: 5) {{ totalCount edges {{ score node {{ name }} }} }}")
}

/// The bytes of posting lists and of columns.
fn cached_bytes(database: &Database) -> [usize; 2] {
    let memory = database.node().store().unwrap().memory();
    [memory.posting_lists, memory.columns]
}

async fn compare(seed: u64) {
    let (mut rng, admin, public) = (Rng::new(seed), Session::admin(), Session::assume(Principal::default()));
    let mut twins = Vec::new();
    // With the smaller cache some lists are too long, and others are evicted.
    for cache_bytes in [0, 128 << 10, 2 << 20] {
        twins.push((Server::with_cache(SCHEMA, Limits::default(), cache_bytes).await, Vec::<u64>::new()));
    }
    let notes =
        String::from_iter((0..NOTES_AT_FIRST).map(|name| format!(r#"{{ name: "{name}" {} }}"#, data(&mut rng))));
    for step in 0..STEPS as usize {
        let (read, data, name) = (list(&mut rng), data(&mut rng), rng.below(NOTES_AT_FIRST));
        let one = format!(r#"where: {{ name: {{ eq: "{name}" }} }}"#);
        let after_own = |write: String| format!("mutation {{ {write} {{ query {{ {read} }} }} }}");
        let (operation, session) = match rng.below(12) {
            _ if step == 0 => (after_own(format!("createNotes(data: [{notes}])")), &admin),
            0 => (after_own(format!(r#"createNote(data: {{ name: "new{step}" {data} }})"#)), &admin),
            1 => (after_own(format!("updateNotes({one} data: {{ {data} }})")), &admin),
            2 => (after_own(format!("deleteNotes({one})")), &admin),
            3 => (format!(r#"query @asOf(version: "VERSION") {{ {read} }}"#), &admin),
            4..8 => (format!("{{ {read} }}"), &public),
            _ => (format!("{{ {read} }}"), &admin),
        };
        let (earlier, mut answers) = (rng.below(step.max(1)), Vec::new());
        for (server, versions) in &mut twins {
            if step == STEPS as usize / 2 {
                let id = super::read(&server.database, "notes(first: 1) { nodes { id } }").await;
                write(&server.database, &format!(r#"eraseNotes(ids: ["{id}"])"#)).await;
                assert_eq!(cached_bytes(&server.database)[0], 0, "no list keeps the erased words");
            }
            let text = operation.replace("VERSION", &versions.get(earlier).copied().unwrap_or(0).to_string());
            let response = server.database.execute(request(&text, Json::Null).into(), session).await;
            assert!(response.errors.is_empty(), "{operation}\n{:#}", json(&response));
            versions.push(response.version.unwrap().0);
            answers.push(json(&response)["data"].take());
        }
        assert_eq!([&answers[1], &answers[2]], [&answers[0]; 2], "seed {seed}: {operation}");
    }
    let [none, _, all] = [0, 1, 2].map(|at| cached_bytes(&twins[at].0.database));
    assert!(none == [0, 0] && !all.contains(&0), "{none:?} {all:?}");
}

#[test]
fn the_caches_change_no_search() {
    law_seeds(1, STEPS).for_each(|seed| run(compare(seed)));
}

#[test]
fn a_live_search_follows_cached_lists_and_columns() {
    run(async {
        let Server { database: db, .. } = &Server::with_cache(SCHEMA, Limits::default(), 512 << 10).await;
        for name in ["a", "b", "c"] {
            create(db, "Note", name, r#"rank: 1, title: "shock wave", text: "wave""#).await;
        }
        let lists =
            [r#"search: { text: "wave" }, where: { rank: { gt: 0 } }"#, r#"where: { title: { contains: "k wave" } }"#];
        let [ranked, containing] = lists.map(|arguments| format!("notes({arguments}) {{ totalCount }}"));
        let (mut ranked, mut containing) = (subscribe(db, &ranked, "3").await, subscribe(db, &containing, "3").await);
        assert!(!cached_bytes(db).contains(&0));
        let patience = std::time::Duration::from_secs(10);
        create(db, "Note", "d", r#"rank: 1, title: "shock waves", text: "waves""#).await;
        for live in [&mut ranked, &mut containing] {
            assert_eq!(vivarium_storage::runtime::timeout(patience, live.next()).await.ok().unwrap(), "4");
        }
        update(db, "Note", "a", "rank: 0").await;
        assert_eq!(vivarium_storage::runtime::timeout(patience, ranked.next()).await.ok().unwrap(), "3");
    });
}
