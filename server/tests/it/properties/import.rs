//! An import stores what the file says, in the file's order, and an export comes back equal.
//!
//! Drawn records are written in a drawn notation. The import must store exactly them, or write nothing and name an
//! option, which is then given its true value. Drawn rules change nothing in that: they let no role import, and show
//! each role the imported records as they would any others.

use crate::app::{create_key, data, query};
use crate::harness::{Reply, Server, TestDir, run, succeed, vivarium};
use serde_json::{Map, Value, json};
use std::io::Write;
use std::process::Stdio;
use vivarium_simtests::rng::Rng;
use vivarium_storage::runtime::mutation_testing::{assert_killed, law_seeds};

const CASES: u64 = 32;
const TEAMS: u64 = 3;

const TEXTS: [&str; 16] =
    ["a", "Ann Lee", " a ", "", "a,b", "a;b", "a\tb", "\"", "x\ny", "=1+1", "'=x", "-", "\t@", "\\N", "NULL", "text"];

/// Values of the enum: the name, and a label that means it.
const UNITS: [(&str, &str); 7] =
    [("mW", "mW"), ("MW", "MW"), ("A", "A+"), ("A2", "A-"), ("A2", "A2"), ("IN_USE", "in use"), ("IN_USE", "IN_USE")];

/// The keys of a team. Their values overlap, so that the wrong key finds another team.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Keys {
    One,
    Two,
    TwoWithFormerId,
}

/// What one role may do with the collections. It may write everything.
#[derive(Debug)]
struct Rules {
    role: &'static str,
    /// It reads the records whose `count` is at least this, and their `text` if `n` is below that.
    count_min: u64,
    n_end: u64,
    /// Directives of `code`.
    code: &'static str,
}

struct World {
    dir: TestDir,
    server: Server,
    keys: Keys,
    rules: Rules,
    /// The key of an admin, and that of the role unless it is `public`.
    admin: String,
    member: Option<String>,
    /// The records of `Item`, as the files said them.
    items: Vec<Value>,
}

/// A drawn file, and the options that say how it was written.
#[derive(Debug)]
struct Case {
    name: String,
    text: String,
    records: Vec<Value>,
    answers: Value,
    /// What the summary must name.
    guess: Option<&'static str>,
}

#[derive(Clone, Copy, Debug)]
enum Way {
    File,
    Input,
    Upload,
}

/// How a file writes its values.
struct Style {
    /// `None` for JSON.
    delimiter: Option<char>,
    decimal: char,
    date: (char, bool),
    team_title: &'static str,
    team_key: &'static str,
}

#[test]
fn an_import_stores_what_the_file_says() {
    for seed in law_seeds(2, CASES) {
        let rng = &mut Rng::stream(seed, "import");
        let mut world = World::draw(rng, Rules::draw(&mut Rng::stream(seed, "import rules")), seed);
        for number in 0..CASES {
            let rows = rng.between(1, 8);
            let case = world.case(rng, number, rows);
            let way = [Way::File, Way::Input].get(rng.below(10) as usize).copied().unwrap_or(Way::Upload);
            let context = format!("seed {seed}, {way:?}, {:?}: {:.2000}", world.rules, format!("{case:?}"));
            if number % 8 == 0 {
                let reply = world.upload(&case, &Map::new(), world.member.as_deref());
                assert!(matches!(reply.status, 401 | 403), "{}: {context}", reply.text());
            }
            world.check(&case, way, &context);
        }
        world.check_rules(seed);
        world.check_exports(seed);
    }
}

#[test]
#[ignore = "make mutants"]
fn import_law_kills_its_planted_bugs() {
    for bug in [
        "import-takes-first-similar-label",
        "import-links-by-first-key",
        "import-checks-only-first-dates",
        "import-ignores-places",
        "import-needs-no-privilege",
    ] {
        assert_killed(bug, "properties::import::an_import_stores_what_the_file_says");
    }
}

impl Rules {
    fn draw(rng: &mut Rng) -> Rules {
        Rules {
            role: rng.pick::<&str>(&["public", "clerk", "clerk"]),
            count_min: rng.spread(1, 2_000),
            n_end: rng.between(1, 3 * CASES),
            code: rng.pick::<&str>(&["", "@readOnly", "@access(to: [READ], role: \"admin\")"]),
        }
    }
}

impl World {
    fn draw(rng: &mut Rng, rules: Rules, seed: u64) -> World {
        let keys = *rng.pick(&[Keys::One, Keys::Two, Keys::Two, Keys::TwoWithFormerId, Keys::TwoWithFormerId]);
        let old = match keys {
            Keys::One => "",
            Keys::Two => "@unique",
            Keys::TwoWithFormerId => "@unique @column(name: \"id\")",
        };
        let Rules { role, count_min, n_end, code } = rules;
        let fields = format!(
            "id: ID! n: Int! @unique serial: Int! @autoIncrement \
             text: String @access(to: [READ], where: {{ n: {{ lt: {n_end} }} }}) code: ID {code} price: Decimal \
             count: Int day: Date unit: Unit team: Team @relation parent: Item @relation free: JSON @default(value: 1)"
        );
        let access = format!(
            "@access(to: [READ], role: {role:?}, where: {{ count: {{ gte: {count_min} }} }}) \
             @access(to: [CREATE, UPDATE, DELETE], role: {role:?})"
        );
        let types =
            ["Item", "Line", "Table", "Sheet"].map(|name| format!("type {name} @collection {access} {{ {fields} }}\n"));
        let schema = format!(
            "{}type Team @collection {{ id: ID! number: Int! @unique old: Int! {old} }}
             enum Unit {{ {} A @sql(name: \"A+\") A2 @sql(name: \"A-\") IN_USE }}",
            types.concat(),
            rng.pick(&["mW MW", "MW mW"])
        );
        let dir = TestDir::new();
        let schema = dir.write("s.graphql", &super::with_drawn_encryption(&schema, seed));
        let (folder, config, key) = (dir.text("data"), dir.write("config.toml", super::WITH_KEY), dir.text("key"));
        let server =
            Server::start(&["--data", &folder, "--schema", &schema, "--config", &config, "--admin-key-file", &key]);
        let admin = std::fs::read_to_string(key).unwrap().trim().to_owned();
        let member = (role != "public")
            .then(|| create_key(&server, "", Some(&admin), &format!("name: \"member\", roles: [{role:?}]")));
        let teams = Vec::from_iter((0..TEAMS).map(|team| json!({ "number": team, "old": (team + 1) % TEAMS })));
        let create = "mutation ($t: [TeamCreate!]!) { createTeams(data: $t) { affectedCount } }";
        data(&server.post("/graphql", Some(&admin), &json!({ "query": create, "variables": { "t": teams } })));
        World { dir, server, keys, rules, admin, member, items: Vec::new() }
    }

    fn case(&self, rng: &mut Rng, number: u64, rows: u64) -> Case {
        let team_title = *rng.pick(&["team", "team_id", "team.number"]);
        let style = Style {
            delimiter: *rng.pick(&[Some(','), Some(';'), Some('\t'), Some('|'), None]),
            decimal: *rng.pick(&['.', ',']),
            date: *rng.pick(&[('-', true), ('.', true), ('/', true), ('/', false), ('/', false)]),
            team_title,
            team_key: match (self.keys, team_title) {
                (Keys::One, _) | (_, "team.number") => "number",
                (Keys::TwoWithFormerId, "team_id") => "old",
                _ => rng.pick(&["number", "old"]).to_owned(),
            },
        };
        let first = self.items.len() as u64;
        let (records, cells): (Vec<Value>, Vec<_>) =
            (0..rows).map(|row| style.row(rng, first + row, first + rows)).unzip();
        let mut answers = json!({
            "decimal": style.decimal.to_string(),
            "format": "csv",
            "dateOrder": if style.date.1 { "dmy" } else { "mdy" },
            "columns": [format!("{team_title}=team.{}", style.team_key)],
        });
        let (extension, text, guess) = match style.delimiter {
            Some(delimiter) => {
                let above = *rng.pick(&["", "", "Report of May\n\n"]);
                let guess = if above.is_empty() { "header in line 1" } else { "2 lines above it left out" };
                ("csv", above.to_owned() + &table(&cells, delimiter), Some(guess))
            }
            None => {
                let objects = Vec::from_iter(cells.into_iter().map(|cells| Value::Object(cells).to_string()));
                answers["records"] = json!("page.data");
                match rng.below(4) {
                    0 => ("json", objects.join("\n"), None),
                    1 => ("json", format!("[{}]", objects.join(",\n")), None),
                    other => {
                        let links = if other == 2 { "[]" } else { r#"[{"n":-1}]"# };
                        let text = format!(r#"{{"links":{links},"page":{{"data":[{}]}}}}"#, objects.join(",\n"));
                        ("json", text, Some("the elements of \"page.data\""))
                    }
                }
            }
        };
        Case { name: format!("{number}.{extension}"), text, records, answers, guess }
    }

    fn check(&mut self, case: &Case, way: Way, context: &str) {
        let mut options = Map::new();
        let reading = loop {
            match self.import(case, way, &options, context) {
                Ok(reading) => break reading,
                Err(option) => {
                    assert_eq!(self.export("Item").len(), self.items.len(), "a question follows a write: {context}");
                    let answer = case.answers.get(&option).unwrap_or_else(|| panic!("asks for {option}: {context}"));
                    assert!(options.insert(option, answer.clone()).is_none(), "asks twice: {context}");
                }
            }
        };
        assert!(case.guess.is_none_or(|guess| reading.contains(guess)), "{reading}: {context}");
        self.items.extend(case.records.iter().cloned());
        let mut stored = self.export("Item");
        let serials = Vec::from_iter(stored.iter_mut().map(|item| item["serial"].take().as_i64().unwrap()));
        assert_eq!(stored.len(), self.items.len(), "{context}");
        for (stored, said) in stored.iter().zip(&self.items) {
            assert_eq!(stored, said, "{context}");
        }
        assert!(serials.is_sorted_by(|one, next| one < next), "{serials:?}: {context}");
    }

    /// The guesses of an import that succeeds, or the option that it asks for.
    fn import(&self, case: &Case, way: Way, options: &Map<String, Value>, context: &str) -> Result<String, String> {
        let reading = |summary: &Value| {
            assert_eq!(
                (&summary["created"], &summary["rejected"]),
                (&json!(case.records.len()), &json!(0)),
                "{summary}: {context}"
            );
            summary["reading"].as_array().unwrap().iter().filter_map(Value::as_str).collect()
        };
        if let Way::Upload = way {
            let summary = self.upload(case, options, Some(&self.admin)).json();
            return summary["question"]["option"]
                .as_str()
                .map_or_else(|| Ok(reading(&summary)), |option| Err(option.into()));
        }
        let flags = [
            ("decimal", "--decimal"),
            ("dateOrder", "--date-order"),
            ("columns", "--columns"),
            ("records", "--records"),
            ("format", "--format"),
        ];
        let mut command = vivarium();
        command.args(["import", "--url", &self.server.url, "--json", "--collection", "Item"]);
        command.env("VIVARIUM_KEY", &self.admin);
        for (value, flag) in flags.iter().filter_map(|(option, flag)| Some((options.get(*option)?, flag))) {
            command.args([flag, value.get(0).unwrap_or(value).as_str().unwrap()]);
        }
        match way {
            Way::File => command.arg(self.dir.write(&case.name, &case.text)),
            _ => command.args(["-", "--label", &case.name, "--format", case.name.rsplit('.').next().unwrap()]),
        };
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        if let (Way::Input, mut input) = (way, child.stdin.take().unwrap()) {
            input.write_all(case.text.as_bytes()).unwrap();
        }
        let output = child.wait_with_output().unwrap();
        if output.status.success() {
            return Ok(reading(&serde_json::from_slice(&output.stdout).unwrap()));
        }
        let words = String::from_utf8_lossy(&output.stderr);
        let asked = flags.iter().find(|(option, flag)| words.contains(flag) && !options.contains_key(*option));
        Err(asked.unwrap_or_else(|| panic!("{words}: {context}")).0.to_owned())
    }

    fn upload(&self, case: &Case, options: &Map<String, Value>, key: Option<&str>) -> Reply {
        let options: String = json!(options).to_string().bytes().map(|byte| format!("%{byte:02x}")).collect();
        let path = format!("/admin/import/file?collection=Item&file={}&options={options}", case.name);
        let bearer = key.map(|key| format!("Bearer {key}"));
        let mut headers = vec![("content-type", "application/octet-stream")];
        headers.extend(bearer.as_deref().map(|bearer| ("authorization", bearer)));
        self.server.request("POST", &path, &headers, case.text.as_bytes())
    }

    fn check_rules(&self, seed: u64) {
        let Rules { count_min, n_end, .. } = self.rules;
        let shown = |item: &Value| {
            let text = if item["n"].as_u64() < Some(n_end) { &item["text"] } else { &Value::Null };
            json!({ "n": item["n"], "text": text })
        };
        let expected = self.items.iter().filter(|item| item["count"].as_u64() >= Some(count_min)).map(shown);
        let read = query("{ items(first: 1000) { nodes { n text } } }");
        let found = data(&self.server.post("/graphql", self.member.as_deref(), &read));
        assert_eq!(found["items"]["nodes"], Value::from_iter(expected), "seed {seed}, {:?}", self.rules);
    }

    fn export(&self, collection: &str) -> Vec<Value> {
        // HTTP/1.0 has no chunks.
        let request = format!("GET /admin/export?collection={collection} HTTP/1.0\r\nhost: localhost\r\n");
        let request = format!("{request}authorization: Bearer {}\r\n\r\n", self.admin);
        let reply = self.server.send(request.as_bytes()).unwrap();
        reply.text().lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    fn check_exports(&self, seed: u64) {
        let (url, key, items) = (self.server.url.as_str(), self.dir.text("key"), self.export("Item"));
        for (copy, file, format) in
            [("Line", "a.jsonl", &[][..]), ("Table", "b.csv", &["--csv"]), ("Sheet", "c.csv", &["--spreadsheet"])]
        {
            let file = self.dir.text(file);
            succeed(
                &[&["export", "--url", url, "--key-file", &key, "--collection", "Item", "--out", &file], format]
                    .concat(),
            );
            let import = ["import", "--url", url, "--key-file", &key, "--collection", copy, &file];
            let output = run(&import);
            if !output.status.success() {
                let words = String::from_utf8_lossy(&output.stderr);
                assert!(copy == "Sheet" && words.contains("--spreadsheet"), "seed {seed}, {copy}: {words}");
                succeed(&[&import[..], format].concat());
            }
            let copied = self.export(copy);
            assert_eq!(copied.len(), items.len(), "seed {seed}, {copy}");
            copied.iter().zip(&items).for_each(|(copied, item)| assert_eq!(copied, item, "seed {seed}, {copy}"));
        }
    }
}

impl Style {
    /// Record `n` as an export writes it, without its serial, and its cells. Its parent is below `end`, so often later.
    fn row(&self, rng: &mut Rng, n: u64, end: u64) -> (Value, Map<String, Value>) {
        let (mut record, mut cells) = (json!({ "n": n, "serial": null }), Map::new());
        // The space gives each table quotes, without which tabs and `\N` would mean COPY.
        cells.insert("n".to_owned(), format!("{n} ").into());
        let (text, code, (unit, label)) = (*rng.pick(&TEXTS), *rng.pick(&TEXTS), *rng.pick(&UNITS));
        let fraction = *rng.pick(&["", "5", "50", "250", "250"]);
        let (whole, count) = (rng.spread(1, 2_000_000), rng.spread(1, 20_000));
        let price = if fraction.is_empty() { whole.to_string() } else { format!("{whole}.{fraction}") };
        let (day, month) = (rng.between(1, 16), rng.between(1, 12));
        let date = match self.date {
            ('-', _) => format!("2024-{month:02}-{day:02}"),
            (sign, true) => format!("{day:02}{sign}{month:02}{sign}2024"),
            (sign, false) => format!("{month}{sign}{day}{sign}2024"),
        };
        let (team, parent) = (rng.below(TEAMS), end - 1 - rng.below(end.min(12)));
        let team_key = if self.team_key == "old" { (team + 1) % TEAMS } else { team };
        for (field, title, value, cell) in [
            ("text", "text", json!(text), text.to_owned()),
            ("code", "code", json!(code), code.to_owned()),
            ("price", "price", json!(price), self.number(whole, fraction, false)),
            ("count", "count", json!(count), self.number(count, "", true)),
            ("day", "day", json!(format!("2024-{month:02}-{day:02}")), date),
            ("unit", "unit", json!(unit), label.to_owned()),
            ("team", self.team_title, json!({ "number": team }), team_key.to_string()),
            ("parent", "parent.n", json!({ "n": parent }), parent.to_string()),
        ] {
            let is_there = rng.chance(2, if field == "parent" { 8 } else { 3 });
            record[field] = if is_there { value } else { Value::Null };
            let cell =
                if title.starts_with("team") && self.delimiter.is_none() { json!(team_key) } else { cell.into() };
            cells.insert(title.to_owned(), if is_there { cell } else { Value::Null });
        }
        record["free"] = rng.pick(&[json!(null), json!(-5), json!("=x"), json!({ "a": [1] })]).clone();
        let free = match (&record["free"], self.delimiter) {
            (free, None) => free.clone(),
            (Value::Null, _) => json!({}),
            (free, _) => free.to_string().into(),
        };
        cells.insert("free".to_owned(), free);
        (record, cells)
    }

    fn number(&self, whole: u64, fraction: &str, is_integer: bool) -> String {
        // Between commas and in JSON, `1.250` in a field with decimals has a decimal point by convention.
        let is_convention = matches!(self.delimiter, Some(',') | None) && self.decimal == ',' && !is_integer;
        let mut text = String::new();
        let digits = whole.to_string();
        for (at, digit) in digits.chars().enumerate() {
            if at > 0 && (digits.len() - at).is_multiple_of(3) && !(is_convention && fraction.is_empty()) {
                text.push(if self.decimal == '.' { ',' } else { '.' });
            }
            text.push(digit);
        }
        if fraction.is_empty() { text } else { format!("{text}{}{fraction}", self.decimal) }
    }
}

/// Null is an empty cell, and an object is `\N`.
fn table(rows: &[Map<String, Value>], delimiter: char) -> String {
    let cell = |value: &Value| match value {
        Value::String(text)
            if !text.is_empty() && text.chars().all(|letter| letter.is_alphanumeric() || letter == '.') =>
        {
            text.clone()
        }
        Value::String(text) => format!("\"{}\"", text.replace('"', "\"\"")),
        Value::Null => String::new(),
        _ => "\\N".to_owned(),
    };
    let line = |cells: Vec<String>| cells.join(&delimiter.to_string()) + "\n";
    let rows_text: String = rows.iter().map(|row| line(row.values().map(cell).collect())).collect();
    line(rows[0].keys().cloned().collect()) + &rows_text
}
