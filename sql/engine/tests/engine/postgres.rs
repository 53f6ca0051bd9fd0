//! Tests against a live PostgreSQL, which `tests/postgres.sh` starts, and a minimal client for them.

use std::{
    io::{BufReader, Read, Write},
    os::unix::net::UnixStream,
};

use vivarium_sql_engine::{Type, Value, prepare};

use crate::{
    corpus::{FILES, cases, difference, path},
    draw::Draw,
    memory::{Answer, Memory, Pushdown, TABLES, ZONE, query},
};

#[test]
#[ignore = "needs PostgreSQL: tests/postgres.sh record"]
fn record() {
    let mut oracle = Oracle::new(TABLES);
    for file in FILES {
        let mut text = String::new();
        for case in cases(file) {
            text += &format!("{}> {}\n", case.before, case.sql);
            text.extend(oracle.answer(&case.sql).lines(&case.sql).iter().map(|line| format!("{line}\n")));
            text.extend(case.instead.iter().map(|line| format!("< {line}\n")));
        }
        std::fs::write(path(file), text).unwrap();
    }
}

#[test]
#[ignore = "needs PostgreSQL: tests/postgres.sh compare"]
fn compare_recorded_answers() {
    let mut oracle = Oracle::new(TABLES);
    for case in FILES.into_iter().flat_map(cases) {
        assert_eq!(oracle.answer(&case.sql).lines(&case.sql), case.recorded, "{}", case.sql);
    }
}

#[test]
#[ignore = "needs PostgreSQL: tests/postgres.sh compare"]
fn compare_binary_forms() {
    let sql = "SELECT *, -12345.678900, 0.00, 1e20, 0.00001, 'a'::\"char\", 7::oid, '1 2'::int2vector, '{}'::int[], \
        ARRAY[1.5, NULL], 'infinity'::date, '-infinity'::timestamp, '10.1.2.3/8'::inet, '1::2'::inet FROM kinds";
    let (mut oracle, memory) = (Oracle::new(TABLES), Memory::new(TABLES, Pushdown::Ignored));
    let columns = prepare(&query(sql).unwrap(), &[], &*memory).unwrap().query.columns;
    let theirs: Vec<_> =
        oracle.execute(sql, 1).iter().filter(|message| message.0 == b'D').map(|row| cells(&row.1)).collect();
    let ours = memory.run(sql).unwrap();
    assert_eq!(theirs.len(), ours.len());
    for ((theirs, ours), column) in theirs.iter().flatten().zip(ours.iter().flatten()).zip(columns.iter().cycle()) {
        let mut bytes = Vec::new();
        ours.to_binary(column.ty, &mut bytes).unwrap();
        assert_eq!(*theirs, (!ours.is_null()).then_some(bytes), "{column:?}");
        let read = theirs.as_ref().map_or(Value::Null, |bytes| Value::from_binary(bytes, column.ty).unwrap());
        assert_eq!(read.to_text(column.ty, &*memory), ours.to_text(column.ty, &*memory));
    }
}

#[test]
#[ignore = "needs PostgreSQL: tests/postgres.sh compare"]
fn compare_drawn_queries() {
    const QUERIES_PER_SEED: u64 = 200;
    let number = |name, default: u64| variable(name).map_or(default, |text| text.parse().unwrap());
    let (first, count, mut failures, mut answered) = (number("SEED", 1), number("QUERIES", 3000), Vec::new(), 0);
    for seed in first..first + count.div_ceil(QUERIES_PER_SEED) {
        let mut draw = Draw::new(seed);
        let tables = draw.tables();
        let (mut oracle, memory) = (Oracle::new(&tables), Memory::new(&tables, Pushdown::Honoured));
        for sql in (0..QUERIES_PER_SEED).map(|_| draw.query()) {
            let (theirs, ours) = (oracle.answer(&sql), memory.answer(&sql));
            // The one accepted difference: which rows an expression is evaluated for depends on the plan, so a data
            // error on one side is no error on the other.
            if ![&theirs, &ours].iter().any(|answer| matches!(answer, Answer::Error(code, _) if code.starts_with("22")))
            {
                answered += u64::from(matches!(theirs, Answer::Rows { .. }));
                failures.extend(
                    difference(&sql, &theirs.lines(&sql), &ours.lines(&sql)).map(|text| format!("SEED={seed} {text}")),
                );
            }
        }
    }
    assert!(failures.is_empty(), "{} differ:\n{}", failures.len(), failures[..failures.len().min(10)].concat());
    assert!(answered * 10 >= count * 9, "only {answered} of {count} queries were compared");
}

#[expect(clippy::disallowed_methods, reason = "the script passes its settings so")]
fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

type Message = (u8, Vec<u8>);

/// A connection with tables of its own.
struct Oracle(BufReader<UnixStream>);

impl Oracle {
    fn new(tables: &str) -> Self {
        let socket = variable("POSTGRES_SOCKET").expect("tests/postgres.sh names the socket");
        let mut oracle = Self(BufReader::new(UnixStream::connect(socket).unwrap()));
        oracle.exchange(&[(&b""[..], b"\0\x03\0\0user\0oracle\0database\0postgres\0\0".to_vec())]);
        let script = format!("SET TimeZone = '{ZONE}'; {}\0", tables.replace("CREATE TABLE", "CREATE TEMPORARY TABLE"));
        let failure = oracle.exchange(&[(b"Q", script.into_bytes())]).into_iter().find(|message| message.0 == b'E');
        assert_eq!(failure.map(|message| String::from_utf8_lossy(&message.1).into_owned()), None);
        oracle
    }

    fn answer(&mut self, sql: &str) -> Answer {
        let (mut parameters, mut columns, mut rows) = (Vec::new(), Vec::new(), Vec::new());
        let ty =
            |bytes: &[u8]| Type::from_oid(u32::from_be_bytes(bytes[..4].try_into().unwrap())).unwrap_or(Type::Unknown);
        for (kind, body) in self.execute(sql, 0) {
            match kind {
                b't' => parameters = body[2..].chunks(4).map(ty).collect(),
                b'T' => {
                    let mut rest = &body[2..];
                    while let Some(end) = rest.iter().position(|byte| *byte == 0) {
                        columns.push((String::from_utf8_lossy(&rest[..end]).into_owned(), ty(&rest[end + 7..])));
                        rest = &rest[end + 19..];
                    }
                }
                b'D' => rows.push(
                    cells(&body).into_iter().map(|cell| cell.map(|bytes| String::from_utf8(bytes).unwrap())).collect(),
                ),
                // Binding fails for a query with parameters, which is only described.
                b'E' if parameters.is_empty() => {
                    let fields = String::from_utf8_lossy(&body).into_owned();
                    let field = |tag| fields.split('\0').find_map(|field| field.strip_prefix(tag)).unwrap().to_owned();
                    return Answer::Error(field('C'), field('M'));
                }
                _ => {}
            }
        }
        Answer::Rows { parameters, columns, rows }
    }

    fn execute(&mut self, sql: &str, format: u8) -> Vec<Message> {
        let parse = format!("\0{sql}\0\0\0").into_bytes();
        let bind = vec![0, 0, 0, 0, 0, 0, 0, 1, 0, format];
        self.exchange(&[(b"P", parse), (b"D", b"S\0".to_vec()), (b"B", bind), (b"E", vec![0; 5]), (b"S", Vec::new())])
    }

    fn exchange(&mut self, messages: &[(&[u8], Vec<u8>)]) -> Vec<Message> {
        let framed =
            messages.iter().flat_map(|(kind, body)| [kind, &(body.len() as u32 + 4).to_be_bytes()[..], body].concat());
        self.0.get_mut().write_all(&framed.collect::<Vec<u8>>()).unwrap();
        let read = || {
            let mut head = [0; 5];
            self.0.read_exact(&mut head).unwrap();
            let mut body = vec![0; u32::from_be_bytes(head[1..].try_into().unwrap()) as usize - 4];
            self.0.read_exact(&mut body).unwrap();
            (head[0] != b'Z').then_some((head[0], body))
        };
        std::iter::from_fn(read).collect()
    }
}

fn cells(row: &[u8]) -> Vec<Option<Vec<u8>>> {
    let mut rest = &row[2..];
    let next = || {
        let length = i32::from_be_bytes(rest.split_off(..4)?.try_into().unwrap());
        Some(usize::try_from(length).ok().map(|length| rest.split_off(..length).unwrap().to_vec()))
    };
    std::iter::from_fn(next).collect()
}
