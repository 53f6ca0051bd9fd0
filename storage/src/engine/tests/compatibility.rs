//! Stores that are upgraded and downgraded: gaps in the change rows, and the format number.

use super::history::{DATABASE, World, record_key, refused_below};
use super::*;

fn update(world: &mut World) -> Version {
    world.commit(Space::Document, record_key(1, 0), Some(document(1)))
}

fn commits_after(world: &World, token: Version) -> crate::Result<Vec<Version>> {
    let page = world.store.snapshot().changes((DATABASE, CollectionId(1)), token, Version(u64::MAX), 9)?;
    Ok(page.commits.iter().map(|commit| commit.version).collect())
}

fn transferred(world: World) -> World {
    let export = world.store.snapshot().export();
    world.restored(export)
}

fn stored_format(world: &World) -> u8 {
    let snapshot = world.store.snapshot();
    snapshot.engine.tables.get(&snapshot.view, Table::Meta, &[0, 1]).unwrap().unwrap()[3]
}

fn overwrite_format(world: &World, format: u32) {
    let tables = &world.store.snapshot().engine.tables;
    let mut batch = tables.batch();
    tables.put(&mut batch, Table::Meta, &[0, 1], &format.to_be_bytes());
    tables.commit(batch).unwrap();
}

#[test]
fn tokens_from_before_a_commit_by_an_older_release_are_refused() {
    // A checkpoint that is made right after the gap has no coverage row, like one of an older release.
    for resume in [std::convert::identity, transferred] {
        let mut world = World::new();
        let token = update(&mut world);
        let gap = world.next_position();
        header::put_position(&world.store.snapshot().engine.tables, gap, Version(0)).unwrap();
        let mut world = resume(world.reopened());
        let later = update(&mut world);
        for step in [std::convert::identity, World::reopened, transferred] {
            world = step(world);
            assert_eq!(refused_below(commits_after(&world, token)), gap.version);
            assert_eq!(commits_after(&world, gap.version).unwrap(), [later]);
        }
    }
}

#[test]
fn the_format_of_stores_and_checkpoints_follows_the_required_level() {
    let mut world = World::new();
    for level in 1..=3 {
        world.commit(Space::Meta, REQUIRED_LEVEL_KEY.into(), Some(vec![1, level]));
        assert_eq!(stored_format(&world), level);
        assert_eq!(world.store.snapshot().export().next().unwrap().unwrap()[chunks::HEADER], level);
        let backup = world.store.snapshot().export_newest().retain(|_, _| false);
        world = world.restored(backup);
        assert_eq!(stored_format(&world), level);
    }
    overwrite_format(&world, 1);
    let world = world.reopened();
    assert_eq!(stored_format(&world), 3, "opening raises a format that is too low");
    overwrite_format(&world, FORMAT_MAX + 1);
    drop(world.store);
    assert!(matches!(Store::open(&world.dir.path().join("store"), options()), Err(Error::Newer { .. })));
}
