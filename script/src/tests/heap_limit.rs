//! Wherever the heap ends, the call fails and the process goes on.
//!
//! A host grants whole steps, so these tests move the limit with a buffer that takes all but the last bytes of the heap.

use super::*;

/// QuickJS takes its small blocks from pages of 4 KiB, so the limit meets each page at least once.
const STEP_BYTES: usize = 2 << 10;

/// Each first use of a global loads its files.
const STATEMENTS: [&str; 19] = [
    "structuredClone({ a: [new Map([[1, new Date(0)]])] })",
    "crypto.subtle",
    "new TextDecoder().decode(new TextEncoder().encode('a'))",
    "new AbortController().abort()",
    "new Headers({ a: 'b' })",
    "new URL('https://example.com/?a=b').searchParams.get('a')",
    "new Intl.Collator('de').compare('a', 'b')",
    "new Intl.DateTimeFormat('de').format(0)",
    "new Intl.Locale('de-AT')",
    "new Intl.NumberFormat('de').format(1.5)",
    "new Intl.ListFormat('de').format(['a', 'b'])",
    "new Intl.PluralRules('de').select(1)",
    "'I'.toLocaleLowerCase('tr')",
    "atob(btoa('a'.repeat(9000)))",
    "Array.from({ length: 500 }, (_, n) => Math.max.bind(null, n))",
    "Math.max.bind(null, ...new Array(5000).fill(0))",
    "Array.from({ length: 100 }, (_, n) => new Proxy(new Set([n, new RegExp(`a{${n}}`), BigInt(n) ** 99n]), {}))",
    "Array.from({ length: 100 }, (_, n) => [(function* () {})(), (async () => n)(), new Uint8Array(n), new Error()])",
    "eval('(class { #a = 1; b() { return JSON.parse(`[${this.#a}]`); } })' + ';[]'.repeat(500))",
];

/// Grants one step of the heap.
#[derive(Default)]
struct Small(Table);

impl Host for Small {
    fn answer(&self, question: &str) -> Option<String> {
        self.0.answer(question)
    }

    fn may_continue(&self) -> bool {
        self.0.may_continue()
    }

    fn may_grow(&self, heap_bytes: usize) -> bool {
        self.0.allow(heap_bytes <= HEAP_STEP_BYTES)
    }
}

/// Runs the top-level code and `f` with a buffer of this size. Returns whether the heap has sufficed.
fn fits(module: &Module, buffer_bytes: usize) -> bool {
    let small = Arc::<Small>::default();
    let loaded = Instance::new(module, &(small.clone() as Arc<dyn Host>), HEAP_STEP_BYTES);
    let step = loaded.map(|mut instance| instance.start("f", &buffer_bytes.to_string()));
    let has_refused = small.0.has_refused.load(Relaxed);
    assert!(has_refused || matches!(step, Ok(Step::Done(_))), "{step:?} with a buffer of {buffer_bytes} bytes");
    !has_refused
}

/// A module whose `f` runs a statement while it holds a buffer.
fn holding(statement: &str) -> Module {
    compile(&format!("export function f(bytes) {{ const held = new ArrayBuffer(bytes); {statement}; }}")).unwrap()
}

#[test]
fn the_limit_may_fall_anywhere_in_a_global() {
    let idle = holding("");
    let sizes = Vec::from_iter((0..HEAP_STEP_BYTES).step_by(STEP_BYTES));
    let fitting = &sizes[..sizes.partition_point(|bytes| fits(&idle, *bytes))];

    for statement in STATEMENTS {
        let module = holding(statement);
        let refusals = fitting.iter().rev().position(|bytes| fits(&module, *bytes));
        assert!(refusals.is_some_and(|count| count > 0), "{statement}: {refusals:?} refusals before it fits");
    }
}

#[test]
fn the_limit_may_fall_anywhere_in_the_loading_of_a_module() {
    // The text is among the first things that are read, and takes the place of the buffer.
    let exports = String::from_iter((0..200).map(|n| format!("export const a{n} = () => [{n}, /a/, class {{}}];")));
    let loads = |text_bytes: usize| {
        let text = "x".repeat(text_bytes);
        fits(&compile(&format!("export const text = '{text}'; export function f() {{}} {exports}")).unwrap(), 0)
    };

    let sizes = (0..HEAP_STEP_BYTES).step_by(2 * STEP_BYTES);
    let refusals = sizes.rev().position(loads);
    assert!(refusals.is_some_and(|count| count > 0), "{refusals:?} refusals before it loads");
}

#[test]
fn a_loop_that_catches_every_error_ends_with_its_turn() {
    let wide = format!("[all{}]", ", {}".repeat(200));
    let loops = [
        "all = []; for (;;) try { all.push(Math.max.bind(null, 1)); } catch {}".to_owned(),
        "for (;;) try { all = { all, bound: Math.max.bind(null, 1) }; } catch (error) { all = [all, error]; }"
            .to_owned(),
        // It calls nothing, and would use the reserve up before a regular interrupt.
        format!("for (;;) try {{ all = {wide}; }} catch {{}}"),
    ];
    for body in loops {
        let table = Arc::<Table>::default();
        let module = compile(&format!("let all; export function f() {{ {body} }}")).unwrap();
        let mut instance = Instance::new(&module, &(table.clone() as Arc<dyn Host>), HEAP_BYTES_MAX).unwrap();
        assert!(matches!(instance.start("f", "{}"), Step::Threw(_)), "{body}");
        assert!(table.has_refused.load(Relaxed), "{body}");
        assert!(instance.bytes() < HEAP_BYTES_MAX + (1 << 20), "{body}: {}", instance.bytes());
    }
}
