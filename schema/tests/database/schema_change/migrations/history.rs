//! Projects and databases that disagree about which migrations there are.

use super::*;

const NOTES: &str = "type Note @collection { id: ID! text: String }";

/// Each of its migrations appends its name to the text of every note.
fn commit(names: &[&str]) -> Commit {
    let append = |name: &&str| {
        let code = format!(
            "export const Note = ({{ id, text }}, tx) => text.includes('{0}') || tx.admin(`mutation ($id: ID!, $text: String) \
             {{ updateNote(by: {{ id: $id }}, data: {{ text: $text }}) {{ __typename }} }}`, {{ id, text: text + '{0}' }});",
            &name[5..]
        );
        migration(name, NOTES, &code)
    };
    Commit::of(NOTES, names.iter().map(append).collect())
}

async fn notes(names: &[&str]) -> Host {
    let host = Host::open(NOTES).await;
    mutate(&host.main, r#"createNote(data: { text: ">" })"#).await;
    commit(names).accepting(&host.main, &[]).await.unwrap();
    host
}

async fn text(host: &Host) -> String {
    values(&ask(&host.main, "{ notes { nodes { text } } }").await)
}

#[test]
fn misnumbered_folders_are_rejected() {
    run(async {
        let host = notes(&[]).await;
        for (names, expected) in [
            (["0001-a", "0001-b"], "have the same number"),
            (["0001-a", "0003-b"], "are not numbered consecutively"),
            (["0001-a", "0002-a"], "Two migrations are called a."),
            (["0002-b", "0003-c"], "The database is older than the first migration, 0002-b"),
        ] {
            assert_has(&commit(&names).rejection(&host.main).await, expected);
        }
        let behind = Commit { head: commit(&["0001-a"]).head, ..commit(&["0001-a", "0002-b"]) };
        assert_has(&behind.rejection(&host.main).await, "The last migration is 0002-b");
        assert_eq!(text(&host).await, ">");
    });
}

#[test]
fn an_edited_missing_or_late_migration_needs_its_name_accepted() {
    run(async {
        let host = notes(&["0001-a", "0002-b"]).await;
        let main = &host.main;

        let edited = commit(&["0001-a", "0002-b"]).with_code("throw 1;");
        assert_has(&edited.unaccepted(main).await[0], "0002-b: Its code has changed since it ran");
        edited.accepting(main, &["0002-b"]).await.unwrap();
        assert_eq!(edited.accepting(main, &[]).await.unwrap().changes, []);

        // A merge has put another migration first.
        let merged = commit(&["0001-a", "0002-c", "0003-b"]).with_code("throw 1;");
        assert_has(&merged.unaccepted(main).await[0], "0002-c: It comes before 0003-b");
        merged.accepting(main, &["0002-c"]).await.unwrap();
        assert_eq!(text(&host).await, ">abc");

        // The oldest folders can go, and the newest cannot.
        commit(&["0002-c", "0003-b"]).with_code("throw 1;").accepting(main, &[]).await.unwrap();
        assert_has(&commit(&["0002-c"]).unaccepted(main).await[0], "0003-b: It has run on this database");
        commit(&["0002-c"]).accepting(main, &["0003-b"]).await.unwrap();
        assert_eq!(coordinates(&commit(&[]).unaccepted(main).await), ["0001-a", "0002-c"]);
    });
}

#[test]
fn a_head_without_its_folder_is_rejected_only_by_a_database_that_is_behind() {
    run(async {
        let alone = |names: &[&str]| Commit { migrations: Vec::new(), ..commit(names) };
        let host = notes(&["0001-a"]).await;
        assert_has(&alone(&["0001-a", "0002-b"]).rejection(&host.main).await, "has not run the migration 0002-b");
        let edit =
            Commit { head: alone(&["0001-a"]).head.replace("text:", "title: String text:"), migrations: Vec::new() };
        edit.accepting(&host.main, &[]).await.unwrap();

        // A new database skips all migrations up to that one, although it has seen none of them.
        let fresh = Host::in_folder(tempfile::tempdir().unwrap(), 7).await;
        alone(&["0001-a", "0002-b"]).accepting(&fresh.main, &[]).await.unwrap();
        mutate(&fresh.main, r#"createNote(data: { text: ">" })"#).await;
        commit(&["0001-a", "0002-b", "0003-c"]).accepting(&fresh.main, &[]).await.unwrap();
        assert_eq!(text(&fresh).await, ">c");
    });
}

#[test]
fn a_server_that_starts_with_an_earlier_commit_keeps_the_newer_schema() {
    run(async {
        let host = notes(&["0001-a"]).await;
        commit(&["0001-a", "0002-b"]).accepting(&host.main, &[]).await.unwrap();
        for names in [&["0001-a"][..], &[]] {
            let result =
                commit(names).apply(&host.main, ApplyOptions { only_newer: true, ..ApplyOptions::default() }).await;
            assert!(matches!(result, Err(Error::Outdated { .. })), "{result:?}");
        }
    });
}
