//! Calls against a host that counts, and answers from a table.

mod heap_limit;
mod reuse;

use super::*;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::Relaxed};
use std::sync::{Arc, Mutex};

const HEAP_BYTES_MAX: usize = 8 << 20;

#[derive(Default)]
struct Table {
    interrupts: AtomicU32,
    has_refused: AtomicBool,
    questions: Mutex<Vec<String>>,
}

impl Table {
    fn allow(&self, is_allowed: bool) -> bool {
        !self.has_refused.fetch_or(!is_allowed, Relaxed) && is_allowed
    }
}

impl Host for Table {
    fn answer(&self, question: &str) -> Option<String> {
        self.questions.lock().unwrap().push(question.to_owned());
        let value = match question {
            "\"now\"" => "\"2030-01-02T03:04:05.678901Z\"",
            "\"seed\"" => "[1, 2, 3, 4]",
            _ => "null",
        };
        Some(format!("{{\"value\":{value}}}"))
    }

    fn may_continue(&self) -> bool {
        self.allow(self.interrupts.fetch_add(1, Relaxed) < 50)
    }

    fn may_grow(&self, heap_bytes: usize) -> bool {
        self.allow(heap_bytes <= HEAP_BYTES_MAX)
    }
}

fn compile(source: &str) -> Result<Module, Thrown> {
    Module::compile("app.js", source, &(Arc::new(Table::default()) as Arc<dyn Host>))
}

/// The steps of `f`, which gets these answers in turn.
fn run_with(table: &Arc<Table>, body: &str, answers: &[&str]) -> Vec<Step> {
    let module = compile(&format!("export async function f(argument, tx) {{\n{body}\n}}")).unwrap();
    let mut call = Instance::new(&module, &(table.clone() as Arc<dyn Host>), HEAP_BYTES_MAX).unwrap();
    let first = call.start("f", "{\"n\":2}");
    std::iter::once(first).chain(answers.iter().map(|answer| call.resume(answer))).collect()
}

fn last(body: &str, answers: &[&str]) -> String {
    match run_with(&Arc::default(), body, answers).pop().unwrap() {
        Step::Ask(text) => format!("ask {text}"),
        Step::Done(text) => text,
        Step::Threw(Thrown { message, stack, operation }) => {
            let lines = Vec::from_iter(stack.iter().filter_map(|frame| frame.rsplit(':').nth(1)));
            format!("{message}; lines {lines:?}; operation {operation:?}")
        }
    }
}

const REFUSED: &str = r#"{"errors":[{"message":"No.","extensions":{"code":"FORBIDDEN"}}]}"#;

#[test]
fn operations_are_asked_one_at_a_time_in_the_order_issued() {
    let body = "return await Promise.all([tx.run('a', argument), tx.admin('b')]);";
    let steps = run_with(&Arc::default(), body, &["{\"data\":1}", "{\"data\":2}"]);
    let expected = [
        Step::Ask(r#"{"document":"a","variables":{"n":2},"isAdmin":false}"#.to_owned()),
        Step::Ask(r#"{"document":"b","isAdmin":true}"#.to_owned()),
        Step::Done("[1,2]".to_owned()),
    ];
    assert_eq!(steps, expected);
}

#[test]
fn the_error_of_an_operation_has_its_line_and_its_number() {
    let failed = last("await tx.run('a');\nawait tx.run('b');", &["{\"data\":1}", REFUSED]);
    assert_eq!(failed, r#"OperationError: No.; lines ["3"]; operation Some(1)"#);
    assert_eq!(last("try { await tx.run('a'); } catch (error) { return error.code; }", &[REFUSED]), "\"FORBIDDEN\"");
    let aborted = last("try { await tx.run('a'); } catch { return 1; }", &["{\"abort\":\"not here\"}"]);
    assert_eq!(aborted, r#"Error: not here; lines ["2"]; operation None"#);
}

#[test]
fn no_failure_and_no_operation_is_lost() {
    assert!(last("tx.run('a'); return 1;", &[]).starts_with("Error: it returned before this operation had run"));
    assert!(last("tx.run('a'); await tx.run('b');", &[REFUSED, "{\"data\":1}"]).starts_with("OperationError: No."));
    assert!(last("await new Promise(() => {});", &[]).contains("nothing can settle"));
    let late = "const early = tx.run('a'); await tx.run('b'); return await early.catch(() => 7);";
    assert_eq!(last(late, &[REFUSED, "{\"data\":1}"]), "7");
}

#[test]
fn values_without_a_json_form_are_refused() {
    for value in ["NaN", "{ a: 1 / 0 }", "[new Map()]", "{ a: Promise.resolve() }", "() => 1", "{ a: new Date(NaN) }"] {
        assert!(last(&format!("return {value};"), &[]).contains("has no JSON form"), "{value}");
    }
    assert!(last("const a = {}; a.a = a; return a;", &[]).contains("circular"));
    assert_eq!(last("return [2n ** 64n, null];", &[]), "[\"18446744073709551616\",null]");
    assert_eq!(last("", &[]), "null");
}

#[test]
fn a_number_that_code_passes_on_keeps_its_digits() {
    let copied = |data: &str, result: &str| {
        last(&format!("const data = await tx.run('a'); return {result};"), &[&format!(r#"{{"data":{data}}}"#)])
    };
    let all = r#"{"a":"\"","n":-9007199254740993,"d":0.12345678901234567890123,"one":1.00000000000000000001,"x":2.5}"#;
    assert_eq!(copied(all, "data"), all);
    assert_eq!(
        copied(all, "[data.n, data.d, 1, typeof data.n]"),
        r#"[-9007199254740993,0.12345678901234567890123,1,"number"]"#
    );
    assert_eq!(copied(r#"{"n":9007199254740993}"#, "Object.assign(data, { n: 7 })"), r#"{"n":7}"#);

    let neighbors = "[9007199254740992,9007199254740993]";
    assert_eq!(copied(neighbors, "data"), neighbors);
    assert!(
        copied(neighbors, "data[1]").contains("cannot tell the numbers 9007199254740992 and 9007199254740993 apart")
    );
    assert!(!numbers::has_inexact(r#"["\"9007199254740993",9007199254740991,0.30000000000000004,1.50,1e-7,true]"#));
}

#[test]
fn the_clock_is_the_hosts_and_the_zone_is_utc() {
    let body = "const now = new Date();
        return [now, Date.now() === +now, now.getHours(), String(now), new Date(2020, 1, 3, 4), now instanceof Date,
          new Date('2020-02-03T04:05'), new Date('2020-02-03T04:05+01:00'), new Date('Feb 3, 2020'), new Date('2020-02-03')];";
    let expected =
        r#"["2030-01-02T03:04:05.678Z",true,3,"Wed Jan 02 2030 03:04:05 GMT+0000","2020-02-03T04:00:00.000Z",true,"#
            .to_owned()
            + r#""2020-02-03T04:05:00.000Z","2020-02-03T03:05:00.000Z","2020-02-03T00:00:00.000Z","2020-02-03T00:00:00.000Z"]"#;
    assert_eq!(last(body, &[]), expected);
}

#[test]
fn equal_answers_give_equal_runs() {
    let body = "const map = new Map(), object = {};
        for (let n = 0; n < 2000; n++) { const key = String(Math.random()); map.set(key, n); object[key] = n; }
        return [[...map.keys()], Object.keys(object)];";
    let [one, other] = [(); 2].map(|()| {
        let table = Arc::<Table>::default();
        (run_with(&table, body, &[]), table.interrupts.load(Relaxed))
    });
    assert!(matches!(one.0[0], Step::Done(_)));
    assert_eq!(one, other);
}

#[test]
fn code_reaches_nothing_outside() {
    let names = "['fetch', 'std', 'os', 'process', 'require', 'performance', 'WeakRef', 'setTimeout', 'print']";
    assert_eq!(last(&format!("return {names}.filter((name) => name in globalThis);"), &[]), "[]");
    assert!(last("return await import('os');", &[]).contains("could not load module"));
}

#[test]
fn no_loop_survives_a_refusal() {
    let loops = [
        "for (;;);",
        "for (;;) try { for (;;); } catch {}",
        "for (;;) try { new Promise(() => { for (;;); }); } catch {}",
        "for (;;) try { Promise.try(() => { for (;;); }); } catch {}",
        "for (;;) try { await (async () => { for (;;); })(); } catch {}",
        "for (;;) try { (async function* () { for (;;); })().next(); } catch {}",
        "const again = () => Promise.resolve().then(again, again); again();",
        "/(a+)+$/.test('a'.repeat(64) + 'b');",
        "const all = []; for (;;) try { all.push('x'.repeat(1 << 16) + all.length, new Array(4096).fill(0)); } catch {}",
        "let all = null; for (;;) all = { all, more: [1, 2, 3, 4, 5, 6, 7, 8], text: String(Math.PI).repeat(9) };",
        "let all = null; try { for (;;) all = { all }; } catch {} for (;;) try { for (;;) all = { all }; } catch {}",
        "new ArrayBuffer(2 ** 30);",
    ];
    for body in loops {
        let table = Arc::<Table>::default();
        run_with(&table, body, &[]);
        assert!(table.has_refused.load(Relaxed), "{body}");
    }
    assert!(last("const deep = () => deep() + 1; deep();", &[]).starts_with("RangeError: Maximum call stack size"));
    let rejecting = "const deep = () => { Promise.reject(1); console.log(); return deep() + 1; }; deep();";
    assert!(last(rejecting, &[]).starts_with("RangeError: Maximum call stack size"));
    assert_eq!(last("const deep = (n) => n && deep(n - 1) + 1; return deep(200);", &[]), "200");
}

#[test]
fn a_bad_module_is_refused_with_its_line() {
    let host: Arc<dyn Host> = Arc::new(Table::default());
    let refusal = |source: &str| {
        let thrown = compile(source).and_then(|module| module.exports(&host)).unwrap_err();
        (thrown.place().map(|(line, _)| line), thrown.message)
    };
    assert_eq!(refusal("\nlet = = 1;").0, Some(2));
    assert_eq!(
        refusal("\n\nimport a from './a.js';"),
        (Some(3), "cannot import \"a.js\": bundle all code into one file".into())
    );
    assert_eq!(refusal("\nthrow new Error('no');"), (Some(2), "Error: no".to_owned()));
    assert_eq!(refusal("await new Promise(() => {});").1, "Error: the top-level code awaits for ever");
    assert_eq!(refusal("\n'\0'").0, Some(2));
    let module = compile("\u{feff}export const b = () => 1, c = 2; export function a() {}").unwrap();
    assert_eq!(module.exports(&host).unwrap(), ["a", "b"]);
}

#[test]
#[ignore = "make bench-micro"]
#[expect(clippy::disallowed_methods, reason = "measures time")]
fn costs() {
    const CALLS: u32 = 5_000;
    for objects in [0, 20_000] {
        let source =
            format!("const all = Array.from({{ length: {objects} }}, (_, n) => ({{ n }})); export function f() {{}}");
        let module = compile(&source).unwrap();
        let mut instance =
            Instance::new(&module, &(Arc::new(Table::default()) as Arc<dyn Host>), HEAP_BYTES_MAX).unwrap();
        let began = std::time::Instant::now();
        for _ in 0..CALLS {
            assert_eq!(instance.start("f", "{}"), Step::Done("null".to_owned()));
            instance = instance.reset().unwrap();
        }
        println!("an empty call with an image of {} kB: {:?}", instance.image_bytes() / 1000, began.elapsed() / CALLS);
    }
}
