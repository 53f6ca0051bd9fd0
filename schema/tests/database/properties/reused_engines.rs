//! A call gets equal answers from a new engine and from one that has served other calls, however those have ended.

use crate::fixtures::rng::Rng;
use crate::functions::fixture::*;
use crate::functions::limits::limited;
use std::sync::atomic::Ordering::Relaxed;
use vivarium_schema::plan::Limits;
use vivarium_storage::runtime::mutation_testing::law_seeds;

/// State of every kind. `ROWS` decides in which way the heap is restored.
const STATE: &str = "
    globalThis.state = {
      rows: Array.from({ length: ROWS }, (_, n) => ({ n })), next: ((n) => () => ++n)(0), pattern: /\\w/g, bytes: new Uint8Array(64),
      map: new Map(), weak: new WeakMap(), numbers: (function* () { for (let n = 0; ; ) yield n++; })(), ...Promise.withResolvers(),
    };";

/// Each reads some state and changes it. `N` is a drawn number.
const EXPRESSIONS: [&str; 17] = [
    "calls",
    "state.next()",
    "state.pattern.exec('abcdefgh')?.index",
    "state.bytes[N]++",
    "state.map.set({}, N).set(N, {}).size",
    "[state.weak.get(state.rows[0]), state.weak.set(state.rows[0], N) && 0]",
    "state.numbers.next().value",
    "(state.resolve(N), await state.promise)",
    "state.rows.splice(N, N).map((row) => row.n)",
    "state.rows.reduce((sum, row) => sum + row.n++, 0)",
    "(globalThis.gN = (globalThis.gN ?? 0) + 1, Object.keys(globalThis))",
    "(Array.prototype.added = ([].added ?? 0) + N)",
    "[typeof Math.cbrt, delete Math.cbrt]",
    "[Object.isFrozen(state.numbers), Object.freeze(state.numbers) && 0]",
    "(state[Symbol.for('sN')] = (state[Symbol.for('sN')] ?? '') + 'x'.repeat(N * 999)).length",
    "Array.from({ length: N * 999 }, () => { const cycle = {}; return (cycle.self = cycle); }).length",
    "await tx.run('{ __typename }')",
];

const ENDINGS: [&str; 8] = [
    "return seen",
    "throw new Error(JSON.stringify(seen))",
    "tx.fail('NO', JSON.stringify(seen))",
    "Promise.reject(new Error('unhandled')); return seen",
    "tx.run('{ __typename }').then(state.next); return seen",
    "await tx.run('mutation { __typename }').finally(state.next)",
    "const deep = () => state.next() + deep(); deep()",
    "try { new ArrayBuffer(2 ** 30) } catch { state.next() }",
];

fn draw(rng: &mut Rng, ending: &str) -> String {
    let expressions = (0..rng.between(4, 10)).map(|_| rng.pick(&EXPRESSIONS).replace('N', &rng.below(20).to_string()));
    format!("const seen = [{}]; {ending}", Vec::from_iter(expressions).join(", "))
}

#[test]
fn a_reused_engine_answers_as_a_new_one() {
    run(async {
        let server = limited(Limits { function_time_ms: 600_000, ..Limits::default() }).await;
        let db = &server.database;
        let read = async |code: &str| ask(db, &public(), &format!("{{ {} }}", field("read", code))).await;
        for seed in law_seeds(4, 1) {
            let mut rng = Rng::new(seed);
            let rows = if seed % 2 == 0 { "50" } else { "8000" };
            apply(db, SCHEMA, Some(&format!("{MODULE}{} // {seed}", STATE.replace("ROWS", rows)))).await.unwrap();
            let loads = db.counters().function_loads.load(Relaxed);
            let probe = draw(&mut rng, ENDINGS[0]);
            let first = read(&probe).await;
            assert!(first["data"]["read"].is_array(), "seed {seed}: {probe}: {first}");
            for ending in ENDINGS {
                let other = draw(&mut rng, ending);
                read(&other).await;
                assert_eq!(read(&probe).await["data"], first["data"], "seed {seed}: {probe}, after {other}");
            }
            let loaded = db.counters().function_loads.load(Relaxed) - loads;
            assert!((1..=2).contains(&loaded), "seed {seed}: only a limit may cost an engine, but there were {loaded}");
        }
    });
}

mod planted_bugs {
    crate::fixtures::planted_bugs::killed_by! {
        in "properties::reused_engines::";
        engine_kept_for_next_call: "a_reused_engine_answers_as_a_new_one",
    }
}
