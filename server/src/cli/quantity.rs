//! Parsers for option values with a unit, or with a word that lifts the limit.

/// A positive amount, or `None` for no limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limit(pub Option<u64>);

/// Parses a duration such as `30d` to seconds, or `never`.
pub fn seconds(text: &str) -> Result<Limit, &'static str> {
    let units = [("s", 1), ("m", 60), ("h", 3600), ("d", 86_400)];
    parse(text, "never", &units).ok_or("expected a duration such as 90s, 15m, 12h or 30d, or `never`")
}

/// Parses a size such as `10GiB`, or `none`.
pub fn bytes(text: &str) -> Result<Limit, &'static str> {
    let decimal = [("", 1), ("kB", 1000), ("MB", 1_000_000), ("GB", 1_000_000_000), ("TB", 1_000_000_000_000)];
    let binary = [("B", 1), ("KiB", 1 << 10), ("MiB", 1 << 20), ("GiB", 1 << 30), ("TiB", 1 << 40)];
    parse(text, "none", &[decimal, binary].concat()).ok_or("expected a size such as 500MB or 10GiB, or `none`")
}

/// Parses a number, or `none`.
pub fn count(text: &str) -> Result<Limit, &'static str> {
    parse(text, "none", &[("", 1)]).ok_or("expected a positive number, or `none`")
}

fn parse(text: &str, unlimited: &str, units: &[(&str, u64)]) -> Option<Limit> {
    if text == unlimited {
        return Some(Limit(None));
    }
    let (number, unit) = text.split_at(text.bytes().take_while(u8::is_ascii_digit).count());
    let (_, factor) = units.iter().find(|(name, _)| *name == unit)?;
    let amount = number.parse::<u64>().ok()?.checked_mul(*factor)?;
    (amount > 0).then_some(Limit(Some(amount)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amounts_are_positive_and_have_a_known_unit() {
        assert_eq!(seconds("2d"), Ok(Limit(Some(172_800))));
        assert_eq!(seconds("never"), Ok(Limit(None)));
        assert_eq!(bytes("3MiB"), Ok(Limit(Some(3 << 20))));
        for text in ["", "30", "d", "0d", "-1d", "1.5h", "1M", "none", "9999999999999999999d"] {
            assert!(seconds(text).is_err(), "{text}");
        }
    }
}
