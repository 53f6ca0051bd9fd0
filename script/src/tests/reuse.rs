//! An engine that has been reset is the engine that top-level code has left.

use super::*;

/// Asks a question now and then, so that the host sees after which turn of a loop it has stopped the call.
const MODULE: &str = "
    const table = Array.from({ length: OBJECTS }, (_, n) => ({ n })), pattern = /a/g, loaded = [Math.random(), Date.now()];
    let calls = 0;
    export const look = () => [++calls, table.length, table.at(-1), pattern.exec('aa').index, Math.random(), [].added, loaded];
    export function spin() { for (let n = 0; ; n++) if (n % 500 === 0) console.log(n); }
    export function fill() { for (let all = null, n = 0; ; all = { all, text: 'x'.repeat(999) }) if (++n % 9 === 0) console.log(n); }
    export async function spoil(_, tx) {
      table.forEach((row) => { row.n = { secret: String(row.n), row }; });
      table.length = 1;
      Array.prototype.added = look();
      Promise.reject(1);
      (await import('<prelude>')).connect(undefined);
      await tx.run('never answered');
    }";

fn load(objects: usize) -> Instance {
    let module = compile(&MODULE.replace("OBJECTS", &objects.to_string())).unwrap();
    Instance::new(&module, &(Arc::new(Table::default()) as Arc<dyn Host>), HEAP_BYTES_MAX).unwrap()
}

/// All that a host sees of a call.
fn observe(instance: &mut Instance, export: &str) -> (Step, u32, Vec<String>) {
    let table = Arc::<Table>::default();
    instance.attach(&(table.clone() as Arc<dyn Host>));
    let step = instance.start(export, "{}");
    let questions = table.questions.lock().unwrap().clone();
    (step, table.interrupts.load(Relaxed), questions)
}

#[test]
fn answers_and_limits_are_those_of_a_new_engine() {
    // The larger image is restored page by page, where the system can tell which have been written.
    for objects in [10, 8_000] {
        for export in ["look", "spin", "fill"] {
            let mut used = load(objects);
            for earlier in ["spoil", "look", "spoil"] {
                observe(&mut used, earlier);
                used = used.reset().unwrap();
            }
            assert_eq!(observe(&mut used, export), observe(&mut load(objects), export), "{export}, {objects} objects");
        }
    }
}

#[test]
fn a_thousand_calls_leave_nothing() {
    let mut instance = load(8_000);
    let first = observe(&mut instance, "look");
    for number in 0..1_000 {
        instance = instance.reset().unwrap();
        if number % 127 == 0 {
            assert!(matches!(observe(&mut instance, "spoil").0, Step::Ask(_)));
        } else {
            assert_eq!(observe(&mut instance, "look"), first, "call {number}");
        }
    }
}

#[test]
fn top_level_code_has_a_fixed_seed_and_time_and_calls_have_their_own() {
    let Step::Done(text) = observe(&mut load(1), "look").0 else { panic!("it returns") };
    let own = last("return Math.random();", &[]);
    assert!(text.ends_with(&format!(",{own},null,[0.21620110823014071,0]]")), "{text}");
}

#[test]
fn top_level_code_that_survives_a_refusal_leaves_no_engine() {
    let large = "new ArrayBuffer(2 ** 30)";
    for source in [format!("try {{ {large} }} catch {{}}"), format!("new Promise(() => {large}).catch(() => 0)")] {
        let host: Arc<dyn Host> = Arc::new(Table::default());
        assert!(Instance::new(&compile(&source).unwrap(), &host, HEAP_BYTES_MAX).is_err(), "{source}");
    }
}

#[test]
fn the_garbage_of_top_level_code_is_not_in_the_image() {
    let module = compile("let text; for (let n = 1; n < 2000; n++) text = 'x'.repeat(50 * n);").unwrap();
    let instance = Instance::new(&module, &(Arc::new(Table::default()) as Arc<dyn Host>), HEAP_BYTES_MAX).unwrap();
    assert!(instance.image_bytes() < 2 << 20, "{}", instance.image_bytes());
}
