//! A report from columns has the answer or the error that its rows give, to the last digit. The rows are read by a
//! transaction that has written, since that has no columns.

use crate::sql::client::Client;
use crate::sql::fixture::SqlServer;
use vivarium_simtests::rng::Rng;
use vivarium_storage::runtime::mutation_testing::{assert_killed, law_seeds};

/// Segments of 64 rows.
const SMALL_CACHE: &str = "[storage]\ncache_bytes = 1048576\n";
const TABLES: &str = "
    CREATE TYPE state AS ENUM ('new', 'paid', 'lost');
    CREATE TABLE written (n int);
    CREATE TABLE shops (id int PRIMARY KEY, town text);
    INSERT INTO shops VALUES (0, 'Oslo'), (1, 'Lima'), (2, 'Oslo'), (3, NULL), (9, 'Pune');
    CREATE TABLE sales (n int PRIMARY KEY, shop int REFERENCES shops, amount int, few smallint, big bigint,
      price numeric(10,2), free numeric, ratio float8, rough real, day date, at timestamptz, wall timestamp,
      span interval, region text, code char(3), state state, gift bool)";
const ROWS: u64 = 160;
const REPORTS_PER_ROUND: u64 = 40;
const ZONES: [&str; 5] = ["UTC", "Europe/Berlin", "America/Sao_Paulo", "Australia/Lord_Howe", "Asia/Kathmandu"];
/// Instants near which those zones change their offsets, and one before 1970.
const INSTANTS: [&str; 6] =
    ["2024-03-30 12:00", "2024-10-26 12:00", "2018-11-03 12:00", "2018-02-17 12:00", "2051-09-30", "1969-12-31"];

/// A grammar of reports. A capital letter in braces stands for one of its rule's choices, which ` ¦ ` separates.
/// Each rule has the choices that end a recursion, and then the others.
const GRAMMAR: [(char, &str, &str); 13] = [
    (
        'I',
        "amount ¦ amount ¦ few ¦ n ¦ shop ¦ big ¦ 0 ¦ 7 ¦ -3 ¦ 100 ¦ 2147483 ¦ NULL::int",
        "({I} + {I}) ¦ ({I} - {I}) ¦ ({I} * {I}) ¦ ({I} / 7) ¦ ({I} % 5) ¦ ({I} / {I}) ¦ ({I} / nullif({I}, 0)) ¦ \
         (- {I}) ¦ abs({I}) ¦ {I}::bigint ¦ {I}::smallint ¦ {N}::int ¦ {F}::bigint ¦ {B}::int ¦ length({S}) ¦ \
         ({D} - {D}) ¦ CASE WHEN {B} THEN {I} ELSE {I} END ¦ CASE WHEN few <> 0 THEN {I} / few END ¦ \
         CASE {I} WHEN 0 THEN {I} WHEN {I} THEN 1 END ¦ coalesce({I}, {I}) ¦ greatest({I}, {I}) ¦ \
         (SELECT max(id) FROM shops)",
    ),
    (
        'N',
        "price ¦ price ¦ free ¦ 0::numeric ¦ 1.5 ¦ 0.075 ¦ 100.00",
        "({N} + {N}) ¦ ({N} - {I}) ¦ ({N} * {N}) ¦ ({I} * {N}) ¦ (price * (1 - {N})) ¦ ({N} / 3) ¦ ({N} % 2) ¦ \
         ({N} / nullif({N}, 0)) ¦ (- {N}) ¦ abs({N}) ¦ round({N}) ¦ round({N}, 1) ¦ round({N}, 4) ¦ floor({N}) ¦ \
         {N}::numeric(7,1) ¦ {F}::numeric ¦ CASE WHEN {B} THEN {N} ELSE 0 END ¦ coalesce({N}, {N}, 0) ¦ \
         CASE WHEN {B} THEN {N} WHEN {B} THEN {N} END ¦ nullif({N}, {N}) ¦ extract({E} FROM {T}) ¦ \
         extract(year FROM {D})",
    ),
    (
        'F',
        "ratio ¦ ratio ¦ rough ¦ 0.1::float8 ¦ 1e200::float8 ¦ 1e-200::float8",
        "({F} + {F}) ¦ ({F} - {N}) ¦ ({F} * {F}) ¦ ({F} * {I}) ¦ ({F} / 3) ¦ ({F} / nullif({F}, 0)) ¦ ({F} / {F}) ¦ \
         (- {F}) ¦ {N}::float8 ¦ {I}::float8 ¦ sqrt(abs({F})) ¦ coalesce({F}, 0) ¦ date_part('{E}', {T}) ¦ \
         CASE WHEN {B} THEN {F} ELSE {F} END",
    ),
    (
        'B',
        "gift ¦ (amount > 20) ¦ (state = 'paid') ¦ (region LIKE 'n%') ¦ (price < 30) ¦ (code = 'a') ¦ true",
        "({I} {C} {I}) ¦ ({N} {C} {N}) ¦ ({F} {C} {F}) ¦ ({T} {C} {T}) ¦ ({D} {C} {D}) ¦ ({S} {C} {S}) ¦ \
         ({B} AND {B}) ¦ ({B} OR {B} OR {B}) ¦ (NOT {B}) ¦ ({K} IS NULL) ¦ ({K} IS NOT NULL) ¦ ({B} IS NOT TRUE) ¦ \
         ({I} IN (0, 1, 7, NULL)) ¦ ({I} = ANY ('{2,3}')) ¦ ({N} BETWEEN 1 AND {N}) ¦ (few <> 0 AND 9 / few > 2) ¦ \
         ({I} IS DISTINCT FROM {I}) ¦ ({I} IN (SELECT id FROM shops)) ¦ (state > 'new') ¦ (span > '20 days')",
    ),
    (
        'T',
        "at ¦ at ¦ wall ¦ '2024-03-31 01:00+00'::timestamptz",
        "date_trunc('{U}', {T}) ¦ date_trunc('{U}', {D}) ¦ date_trunc('{U}', at, '{Z}') ¦ ({T} AT TIME ZONE '{Z}') ¦ \
         {T}::timestamp ¦ {T}::timestamptz ¦ {D}::timestamp ¦ ({T} + span) ¦ coalesce({T}, {T})",
    ),
    ('D', "day ¦ at::date ¦ wall::date ¦ '2024-03-31'::date", "{T}::date ¦ ({D} + few) ¦ coalesce({D}, 'infinity')"),
    (
        'S',
        "region ¦ code ¦ state::text ¦ 'north'::text",
        "upper({S}) ¦ left({S}, 1) ¦ ({S} || {K}) ¦ to_char({T}, 'YYYY-MM-DD') ¦ to_char({T}, 'DD HH24') ¦ \
         coalesce({S}, 'none') ¦ CASE WHEN {B} THEN {S} WHEN {B} THEN 'some' END ¦ {N}::text ¦ {F}::text",
    ),
    (
        'K',
        "region ¦ state ¦ shop ¦ free ¦ ratio ¦ span ¦ gift ¦ few",
        "{I} ¦ {N} ¦ {F} ¦ {B} ¦ {T} ¦ {D} ¦ {S} ¦ date_trunc('{U}', at) ¦ extract({E} FROM at) ¦ state ¦ span ¦ shop",
    ),
    (
        'A',
        "",
        "count(*) ¦ count({K}) ¦ count(DISTINCT {K}) ¦ sum({I}) ¦ sum({N}) ¦ sum({N}) ¦ sum({F}) ¦ avg({I}) ¦ \
         avg({N}) ¦ avg({F}) ¦ sum(span) ¦ min({I}) ¦ max({N}) ¦ min({N}) ¦ max({F}) ¦ min({T}) ¦ max({S}) ¦ \
         bool_or({B}) ¦ sum(DISTINCT {N}) ¦ stddev({F}) ¦ variance({I}) ¦ md5(string_agg({S}, ',')) ¦ \
         sum({I} ORDER BY n) ¦ count(*) FILTER (WHERE {B}) ¦ sum({N}) FILTER (WHERE {B}) ¦ \
         avg({F}) FILTER (WHERE {B}) ¦ count(DISTINCT {K}) FILTER (WHERE {B}) ¦ sum(9 / few) FILTER (WHERE few > 0) ¦ \
         percentile_disc(0.5) WITHIN GROUP (ORDER BY {I})",
    ),
    ('C', "= ¦ <> ¦ < ¦ <= ¦ > ¦ >=", ""),
    ('U', "minute ¦ hour ¦ day ¦ day ¦ week ¦ month ¦ quarter ¦ year ¦ second", ""),
    ('E', "minute ¦ hour ¦ day ¦ dow ¦ week ¦ month ¦ year ¦ epoch ¦ second", ""),
    ('Z', "UTC ¦ Europe/Berlin ¦ America/Sao_Paulo ¦ PST", ""),
];
const REPORTS: [&str; 11] = [
    "SELECT {A}, {A}, {A} FROM sales",
    "SELECT {A}, {A} FROM sales WHERE {B}",
    "SELECT {K}, {A}, {A} FROM sales GROUP BY 1",
    "SELECT {K}, {K}, {A}, {A} FROM sales WHERE {B} GROUP BY 1, 2",
    "SELECT region, gift, {A}, {A} FROM sales GROUP BY ROLLUP (region, gift)",
    "SELECT k, sum(v), max(v) FROM (SELECT {K} k, {N} v FROM sales WHERE {B}) s WHERE v <> 3 GROUP BY 1",
    "SELECT DISTINCT {K} FROM sales",
    "SELECT DISTINCT {K}, {K} FROM sales WHERE {B}",
    "SELECT town, count(*) FILTER (WHERE {B}), sum({N}), max({I}) FROM sales JOIN shops ON id = shop GROUP BY 1",
    "SELECT town, state, {A}, count(coalesce(few, 0)) FROM shops LEFT JOIN sales ON id = few + 1 GROUP BY 1, 2",
    "SELECT id, (SELECT sum(amount * id + {I}) FROM sales WHERE {B}) FROM shops",
];

#[test]
fn a_report_from_columns_equals_that_from_rows() {
    for seed in law_seeds(1, 3 * REPORTS_PER_ROUND) {
        let (server, mut rng) = (SqlServer::with("", SMALL_CACHE), Rng::stream(seed, "reports"));
        let (mut session, mut answered) = (server.session(TABLES), 0);
        let rows = Vec::from_iter((0..ROWS).map(|n| row(&mut rng, n, seed)));
        session.run(&format!("INSERT INTO sales VALUES {}", rows.join(", ")));
        for _ in 0..3 {
            let zone = rng.pick(&ZONES);
            session.run(&format!("SET TimeZone = '{zone}'"));
            for _ in 0..REPORTS_PER_ROUND {
                let template = *rng.pick(&REPORTS);
                let report = expand(&mut rng, template, 3);
                answered += u64::from(compare(&mut session, &report, &format!("seed {seed} in {zone}")));
            }
            let (changed, deleted) = (rng.below(23), rng.below(ROWS));
            session.run(&format!(
                "UPDATE sales SET ratio = ratio / 3, free = free * 1.0, region = 'west' WHERE n % 23 = {changed};
                 DELETE FROM sales WHERE n = {deleted}"
            ));
            let in_order = "SELECT sum(ratio), array_agg(n), array_agg(ratio), sum(amount + 1), count(DISTINCT _id)";
            assert!(compare(&mut session, &format!("{in_order} FROM sales"), &format!("seed {seed}")));
        }
        assert!(answered > 3 * REPORTS_PER_ROUND / 2, "seed {seed}: only {answered} reports have no error");
    }
}

#[test]
#[ignore = "make mutants"]
fn planted_bugs_are_detected() {
    for bug in ["packed-column-loses-nulls", "columns-ignore-spellings"] {
        assert_killed(bug, "properties::reports::a_report_from_columns_equals_that_from_rows");
    }
}

/// Returns whether the report has an answer.
fn compare(session: &mut Client, report: &str, case: &str) -> bool {
    let mut outcome = |text: &str| {
        let answer = session.query(text);
        let mut rows = Vec::from_iter(answer.bodies(b'D').map(|row| row.escape_ascii().to_string()));
        rows.sort();
        (answer.code(), answer.report(b'E', b'M'), if answer.code().is_empty() { rows } else { Vec::new() })
    };
    let from_columns = outcome(report);
    let from_rows = outcome(&format!("BEGIN; INSERT INTO written VALUES (1); {report}"));
    session.run("ROLLBACK");
    assert_eq!(from_columns, from_rows, "{case}: {report}");
    assert!(!from_rows.0.starts_with("42"), "{case}: {report} is not valid: {}", from_rows.1);
    from_rows.0.is_empty()
}

/// Replaces the rules in a text with drawn choices, to some depth.
fn expand(rng: &mut Rng, text: &str, depth: u32) -> String {
    let next = GRAMMAR.iter().filter_map(|rule| Some((text.find(&format!("{{{}}}", rule.0))?, rule))).min();
    let Some((at, (_, last, deeper))) = next else { return text.to_owned() };
    let ends = deeper.is_empty() || !last.is_empty() && (depth == 0 || rng.chance(1, 3));
    let choice = *rng.pick(&Vec::from_iter(if ends { last } else { deeper }.split(" ¦ ")));
    [&text[..at], &expand(rng, choice, depth.saturating_sub(1)), &expand(rng, &text[at + 3..], depth)].concat()
}

/// A row of `sales`. The second segment has no nulls, and only the third has extreme values.
fn row(rng: &mut Rng, n: u64, seed: u64) -> String {
    let is_extreme = n >= 128 && seed.is_multiple_of(2);
    let instants = if n >= 128 { &INSTANTS[..] } else { &INSTANTS[..5] };
    let mut time = || format!("'{}'::timestamp + interval '{} seconds'", rng.pick(instants), rng.below(200_000));
    let (day, at, wall) = (time(), time(), time());
    let mut signed = |bound: u64| rng.below(2 * bound).cast_signed() - bound.cast_signed();
    let values = [
        (signed(2) + 2).to_string(),
        signed(if is_extreme { 2_000_000_000 } else { 60 }).to_string(),
        signed(3).to_string(),
        signed(if is_extreme { u64::MAX / 4 } else { 1 << 33 }).to_string(),
        format!("{} / 100.0", signed(9_000)),
        format!("round({} / 2.0, {})", signed(4), signed(2) + 2),
        if signed(4) == 0 { "'-0'".to_owned() } else { format!("{} / 7.0", signed(20)) },
        format!("{} / 3.0", signed(9)),
        format!("({day})::date"),
        at,
        wall,
        (*rng.pick(&["'1 mon'", "'30 days'", "'1 day'", "'24 hours'", "'-90 minutes'"])).to_owned(),
        (*rng.pick(&["'north'", "'North'", "'south'", "''"])).to_owned(),
        (*rng.pick(&["'a'", "'ab'", "'abc'"])).to_owned(),
        (*rng.pick(&["'new'", "'paid'", "'lost'"])).to_owned(),
        rng.chance(1, 3).to_string(),
    ];
    let values = values.map(|value| if n / 64 != 1 && rng.chance(1, 8) { "NULL".to_owned() } else { value });
    format!("({n}, {})", values.join(", "))
}
