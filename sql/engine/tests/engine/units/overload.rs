//! Every overload of the built-in functions is documented, and survives extreme arguments.

use std::sync::Arc;

use vivarium_sql_engine::{
    DataSource, Explained, MEMORY_BYTES_MAX, Result, Scan, Scanned, Session, Signature, Table, TimeZone, Type, Value,
    internals::{Accumulator, Body, Context, OVERLOADS, Pattern},
    time_zone,
};

/// The extreme values of each type, and texts that are special to some function.
fn extremes(ty: Type) -> &'static str {
    match ty {
        Type::Bool => "t",
        Type::Int2 => "0|-1|32767|-32768",
        Type::Int4 => "0|1|-1|2147483647|-2147483648",
        Type::Int8 => "0|-1|9223372036854775807|-9223372036854775808",
        Type::Float4 | Type::Float8 => "0|-1.5|0.5|3e38|NaN|inf|-inf",
        Type::Numeric => "0|-1.5|1e400|1e-400|2147483647",
        Type::Date | Type::Timestamp | Type::TimestampTz => "0001-01-02|9999-12-31 12:00|infinity|-infinity",
        Type::Time => "00:00|24:00",
        Type::Interval => {
            "0|-1 us|2147483647 mons 2147483647 days 9223372036854775807 us|\
            -2147483648 mons -2147483648 days -9223372036854775808 us"
        }
        Type::Json | Type::Jsonb => "null|[]|[1, [\"é\"]]|{\"é\": {\"0\": -1e2}}",
        Type::Array(Type::Text) => "{}|{é,0}|{-9223372036854775808,NULL}",
        Type::Array(_) => "{}|{0,NULL,1}|[2147483647:2147483647]={1}|[-2147483648:-2147483648]={1}",
        Type::Point => "(0,0)|(NaN,-inf)|(1e308,-1.5)",
        Type::Vector | Type::HalfVec => "[0]|[65504,-6e-8]|[3e38,-3e38]",
        Type::JsonPath => "$|strict $.a[2147483647].*|$[*] ? (@ > $v)|exists($.é) && $ starts with \"\"",
        Type::Inet => "0.0.0.0/0|255.255.255.255|::|ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff/0",
        Type::Record => "",
        _ => "|é\\|%é%1$|epoch|week|millennium|hex|+15|FM0,.|HH12thIYYYMonTZHUS\"|(é)?",
    }
}

struct Host;

impl Session for Host {
    fn time_zone(&self) -> TimeZone {
        time_zone("UTC-14").unwrap()
    }

    fn now(&self) -> i64 {
        0
    }
}

impl DataSource for Host {
    fn table(&self, _: Option<&str>, _: &str) -> Result<Option<Table>> {
        unreachable!()
    }

    fn scan(&self, _: &Table, _: &Scan) -> Result<Scanned> {
        unreachable!()
    }

    fn explain(&self, _: &Table, _: &Scan) -> Result<Explained> {
        unreachable!()
    }

    fn functions(&self, _: &str) -> Vec<Signature> {
        unreachable!()
    }

    fn call(&self, _: &str, _: &[Value]) -> Result<Value> {
        unreachable!()
    }

    fn random(&self) -> u64 {
        u64::MAX
    }

    fn check(&self) -> Result<()> {
        Ok(())
    }
}

#[test]
fn the_reference_lists_every_function() {
    let reference =
        std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/sql-reference.md")).unwrap();
    let listed: Vec<&str> = reference.split([' ', '`']).collect();
    for name in OVERLOADS.keys().filter(|name| name.contains(char::is_alphabetic)) {
        assert!(listed.contains(name) || listed.contains(&name.replace("json_", "jsonb_").as_str()), "{name}");
    }
}

#[test]
fn every_function_answers_extreme_values_with_a_value_or_a_users_error() {
    const CALLS_MAX: usize = 1500;
    let context = Context::new(Arc::new(Host), Vec::new(), MEMORY_BYTES_MAX);
    let overloads =
        OVERLOADS.iter().flat_map(|(name, overloads)| overloads.iter().map(move |overload| (name, overload)));
    for (name, overload) in
        overloads.filter(|(_, overload)| !matches!(overload.body, Body::Window(_) | Body::Host { .. }))
    {
        let given = overload.parameters.iter().map(|pattern| match pattern {
            Pattern::Is(ty) => *ty,
            Pattern::Array => Type::Array(&Type::Int4),
            _ => Type::Int4,
        });
        let callee = overload.instantiate(name, &given.collect::<Vec<_>>()).unwrap();
        let values = |ty: &Type| {
            let texts = extremes(*ty).split('|').filter_map(|text| Value::from_text(text, *ty, &Host).ok());
            texts.chain([Value::Null]).collect()
        };
        let choices: Vec<Vec<Value>> = callee.types.iter().map(values).collect();
        let count: usize = choices.iter().map(Vec::len).product();
        for mut number in (0..count).step_by((count / CALLS_MAX) | 1) {
            let next = |values: &Vec<Value>| {
                let at = number % values.len();
                number /= values.len();
                values[at].clone()
            };
            let args: Vec<Value> = choices.iter().map(next).collect();
            let result = match callee.body {
                Body::Aggregate(_) => {
                    let mut state = Accumulator::default();
                    let mut memory = context.reserve();
                    (0..2)
                        .try_for_each(|_| state.add(&callee, &args, &mut memory))
                        .and_then(|()| state.finish(&callee, &context))
                }
                _ => callee
                    .rows(&args, &context)
                    .and_then(|rows| Ok(rows.take(3).last().transpose()?.and_then(|mut row| row.pop()).into())),
            };
            let shown = result.and_then(|value| value.to_text(callee.columns[callee.columns.len() - 1].ty, &Host));
            assert!(!shown.is_err_and(|error| error.code.as_str() == "XX000"), "{name}{args:?}");
        }
    }
}
