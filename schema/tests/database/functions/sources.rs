//! What is read from a module's text: its imports, its operations and its source map. And errors on the console.

use super::fixture::*;
use vivarium_schema::database::Error;
use vivarium_schema::javascript::{SourceMap, has_imports};
use vivarium_schema::{api, sdl};

/// What esbuild makes of [`MAP`]'s two files, with an operation of three lines.
const BUNDLE: &str = r#"// lib/cart.ts
function total(cart) {
  return cart.lines.length;
}

// app.ts
var LIST = `{
  notes { totalCount }
}`;
async function buy(_, tx) {
  await tx.admin(LIST);
  try {
    total({});
  } catch (error) {
    console.error(error);
  }
  return total({});
}
export {
  buy
};
"#;
const MAP: &str = r#"{ "version": 3, "sources": ["lib/cart.ts", "app.ts"], "mappings": ";AAEO,SAAS,MAAM,MAAY;AAChC,SAAO,KAAK,MAAM;AACpB;;;ACCA,IAAM,OAAO;AAAA;AAAA;AAIb,eAAsB,IAAI,GAAY,IAAQ;AAC5C,QAAM,GAAG,MAAM,IAAI;AACnB,MAAI;AACF,UAAM,CAAC,CAAQ;AAAA,EACjB,SAAS,OAAO;AACd,YAAQ,MAAM,KAAK;AAAA,EACrB;AACA,SAAO,MAAM,CAAC,CAAQ;AACxB;" }"#;
const BUY: &str = r#"type Note @collection { id: ID! } type Mutation { buy: Int @function(role: "admin") }"#;

/// The places of the invalid operations of a module.
fn invalid(module: &str) -> Vec<(u32, u32)> {
    let catalog = sdl::declare("type Note @collection { id: ID! text: String }", None).unwrap();
    let errors = api::typescript(&catalog, Some(module)).err().unwrap_or_default();
    errors.iter().map(|error| (error.line, error.column)).collect()
}

#[test]
fn operations_are_followed_to_tx() {
    let modules = [
        "async function a(e,t){await t.run('{ a }')}export{a as f}",
        "async function a(e,t){await t.run('no GraphQL')}export{a as f}",
        "var q='{ a }',h=(n,r)=>n.admin(r,{}),f=(e,t)=>h(t,q);export{f}",
        "export const f = (_, { admin: n }) => n(`{ a }`)",
        "export function f(_, t) { const { run } = t\n return run('{ a }') }",
        "export function f(_, t) { const db = t, go = db.run; return go('{ a }') }",
        "export function f(e, t) { return t?.run(e ? '{ __typename }' : '{ a }') }",
        "export const f = guarded(async (e, t) => t.run('query { a }'))",
        "class Notes { list() { return this.db.run('{ a }') } }",
        "const list = (context) => context.tx.admin('{ a }')",
        "let now; const db = { run: (q) => now.run(q) }; export function f(_, t) { now = t; db.run('{ a }') }",
        "export function f(e, t) { let q; if (e) q = '{ a }'; t.run(q) }",
        "export function f(e,t){for(let n of e)if(n){e=0}let q='{ a }';t.run(q)}",
        "export function f(e, t) { if (e) /'/.test(e); e = e / 2 / `${/[/`]/.test({ e }) ? '}' : `${e}`}`; t.run('{ a }') }",
        r#"tx.run("{ notes(where: { no: { eq: \"K\xF6ln \u{1F600} \uD83D\uDE00\" } }) { totalCount } }")"#,
    ];
    assert_eq!(Vec::from_iter(modules.into_iter().filter(|module| invalid(module).len() != 1)), [""; 0]);
    assert_eq!(invalid(r#"tx.run("{\n\x20no }")"#), [(1, 16)]);
}

#[test]
fn keywords_as_keys_declare_nothing() {
    let module = format!("const x = {{{}}};\ntx.run('{{ a }}')", "var:0,tx:0,".repeat(1000));
    assert_eq!(invalid(&module), [(2, 11)]);
}

#[test]
fn a_map_with_long_names_is_ignored() {
    let parse = |root_bytes: usize, count: usize| {
        let sources = vec!["a"; count];
        let map = serde_json::json!({ "sourceRoot": "r".repeat(root_bytes), "sources": sources, "mappings": "" });
        SourceMap::parse(map.to_string().as_bytes())
    };
    assert!(parse(1022, 4096).is_some());
    assert!(parse(1023, 1).is_none());
    assert!(parse(1022, 4097).is_none());
}

#[test]
fn other_texts_are_no_operations() {
    let modules = [
        r#"const check = (s, payload) => s._zod.run(payload); export function f() { const payload = '{ a }' }"#,
        r##"const check=(s,r,c)=>s._zod.run(r,c);export function f(){let r="#ffffff";return r}"##,
        "export function f() { const task = { run(text) {} }; task.run('{ a }') }",
        "const client = connect(); export function f(_, tx) { client.run('query { a }'); new Task().run('{ a }') }",
        "function run(text) {} export const f = () => run('{ a }')",
        "const go = (task) => task.run('{ a }'); export const f = () => go(new Task())",
        r#"items.map((item) => item.run('{"a":1}'))"#,
        "const q = '{ a }'; export function f(q, tx) { tx.run(q) }",
        "export function f(_, tx) { const q = '{ __typename }'; { const q = '{ a }' } tx.run(q) }",
        "export function f(_, tx) { let q = '{ notes {'; q += ' totalCount } }'; tx.run(q) }",
        "export function f(_, tx) { let q = ''; q = build(); tx.run(q) }",
        "/* \n tx.run('{ a }') */ const help = \"tx.run('{ a }')\", r = /tx.run('{ a }')/; f() // tx.run('{ a }')",
    ];
    assert_eq!(Vec::from_iter(modules.into_iter().filter(|module| !invalid(module).is_empty())), [""; 0]);
}

#[test]
fn no_text_upsets_the_reader() {
    let catalog = sdl::declare(BUY, None).unwrap();
    let text =
        r#"export const f=(é,{run:r,...[a]})=>{let q=`\u{1F600}${/[\é]/u}`;for await(é of a)r?.(q,'\ud83d').run(é)}"#;
    for (at, _) in text.char_indices() {
        assert!(!has_imports(&text[..at]) && !has_imports(&text[at..]));
    }
    let deep = ["(", "a=>", "`${", "let{a:", "t.run(", "a.a()."].map(|piece| piece.repeat(2_000)).concat();
    for module in text.char_indices().step_by(5).map(|(at, _)| &text[at..]).chain([deep.as_str()]) {
        api::typescript(&catalog, Some(module)).unwrap();
    }
}

#[test]
fn only_declarations_are_imports() {
    for module in ["import 'a'", "import{a}from\"a\"", "import * as a\n  from './a.js';", "export * from 'a'"] {
        assert!(has_imports(module), "{module}");
    }
    for module in ["// import 'a'", "`import a from 'a'`", "import('a')", "import.meta", "Array.from('a')"] {
        assert!(!has_imports(module), "{module}");
    }
}

#[test]
fn a_map_is_stored_without_loss_and_a_damaged_one_is_ignored() {
    let map = SourceMap::parse(MAP.as_bytes()).unwrap();
    assert_eq!(SourceMap::inline(&map.append_to(BUNDLE)), Some(map));
    for mappings in ["AA", "ACAA", "AADA", "!", "gggggggggggggA"] {
        let json = format!(r#"{{ "sources": ["a.ts"], "mappings": "{mappings}" }}"#);
        assert_eq!(SourceMap::parse(json.as_bytes()), None, "{mappings}");
    }
}

#[test]
fn stacks_and_errors_name_the_sources() {
    run(async {
        let host = Host::in_folder(tempfile::tempdir().unwrap(), 7).await;
        let db = &host.main;
        let module = SourceMap::parse(MAP.as_bytes()).unwrap().append_to(BUNDLE);
        apply(db, BUY, Some(&module)).await.unwrap();
        let response = ask(db, &Session::admin(), "mutation { buy }").await;
        let lines =
            |text: String| Vec::from_iter(text.split('(').filter_map(|it| Some(it.rsplit_once(':')?.0.to_owned())));
        let stack = response["errors"][0]["extensions"]["stack"].to_string();
        assert_eq!(lines(stack), ["lib/cart.ts:4", "app.ts:17"], "{response}");
        let logged = db.function_log().remove(0).text;
        assert_eq!(lines(logged), ["TypeError", "lib/cart.ts:4", "app.ts:13"]);

        let refused = apply(db, BUY, Some(&module.replace("totalCount", "totalCuont"))).await;
        let Err(Error::Breaking(changes)) = refused else { panic!("{refused:?}") };
        assert!(changes[0].description.starts_with("app.ts:7:11: This operation"), "{changes:?}");
    });
}

#[test]
fn the_console_shows_the_stack_and_the_causes_of_an_error() {
    run(async {
        let module = "export function complain() {
            const inner = Object.assign(new RangeError('inner'), { status: 402 });
            console.error(new Error('outer', { cause: inner }));
            console.error({ inner }, new AggregateError([inner, 'plain'], 'all'));
            inner.cause = inner;
            console.error(inner);
        }";
        let host = open_with(r#"extend type Query { complain: Int @function(role: "public") }"#, module).await;
        ask(&host.main, &public(), "{ complain }").await;
        let lines = Vec::from_iter(host.main.function_log().into_iter().map(|line| line.text));
        let has = |line: usize, parts: &[&str]| assert!(parts.iter().all(|it| lines[line].contains(it)), "{lines:#?}");
        has(
            0,
            &[
                "Error: outer\n    at complain (app.js:",
                "\nCaused by: RangeError: inner {\"status\":402}\n    at complain",
            ],
        );
        has(1, &[r#"{"inner":"RangeError: inner"#, "AggregateError: all", "Caused by: plain"]);
        assert_eq!(lines[2].matches("RangeError: inner").count(), 9, "{lines:#?}");
        assert!(!lines[0].contains("<prelude>"), "{lines:#?}");
    });
}
