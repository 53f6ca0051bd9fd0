//! What a schema change serves during its backfill, and what it validates.

use vivarium_catalog::migrate::Migration;
use vivarium_schema::internals::{tightened, transitional};
use vivarium_schema::{api, sdl};

const BEFORE: &str = "type A @collection { id: ID! a: Int v: V vs: [V!] b: B @relation(inverse: \"a\", holdsReference: true) } \
    type V { x: Int } type B @collection { id: ID! a: A @relation(inverse: \"b\") n: Int }";

#[test]
fn the_previous_api_is_served_during_the_backfill() {
    let previous = sdl::declare(BEFORE, None).unwrap();
    let target = sdl::declare(&BEFORE.replace("a: Int ", "a: String c: Int! @default(value: 2) "), Some(&previous));
    let target = target.unwrap();
    let served = transitional(Migration { previous: &previous, target: &target, lossy: false });
    assert_eq!(api::generate(&served), api::generate(&previous));
    assert_eq!(served.pending.unwrap().target, target);
    assert!(!target.conversions.is_empty());
}

#[test]
fn only_tightened_collections_are_validated() {
    let previous = sdl::declare(BEFORE, None).unwrap();
    let names = |after: String| {
        let target = sdl::declare(&after, Some(&previous)).unwrap();
        let ids = tightened(&previous, &target).into_iter();
        ids.map(|id| target.collection(id).unwrap().name.clone()).collect::<Vec<_>>().concat()
    };
    assert_eq!(names(BEFORE.replace("a: Int ", "a: Int z: Int ")), "");
    assert_eq!(names(BEFORE.replace("a: Int ", "a: Int @index ")), "");
    assert_eq!(names(BEFORE.replace("a: Int ", "a: BigInt ")), "");
    assert_eq!(names(BEFORE.replace("a: Int ", "a: Float ")), "A");
    assert_eq!(names(BEFORE.replace("n: Int", "n: Int!")), "B");
    assert_eq!(names(BEFORE.replace("x: Int", "x: Int!")), "A");
    assert_eq!(names(BEFORE.replace("x: Int", "x: String")), "A");
    assert_eq!(names(BEFORE.replace("x: Int", "x: Int @check(expr: { gt: 1 })")), "A");
    assert_eq!(names(BEFORE.replace("vs: [V!]", "vs: [V!]!")), "A");
}
