//! Three-valued logic, as in SQL.

/// `None` is unknown: the result of comparing with null.
pub type Truth = Option<bool>;

/// False if any is false, else unknown if any is unknown.
pub fn and(truths: impl IntoIterator<Item = Truth>) -> Truth {
    let mut result = Some(true);
    for truth in truths {
        match truth {
            Some(false) => return Some(false),
            Some(true) => {}
            None => result = None,
        }
    }
    result
}

/// True if any is true, else unknown if any is unknown.
pub fn or(truths: impl IntoIterator<Item = Truth>) -> Truth {
    not(and(truths.into_iter().map(not)))
}

/// Unknown stays unknown.
pub fn not(truth: Truth) -> Truth {
    truth.map(|truth| !truth)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_propagates_unless_another_operand_decides() {
        assert_eq!(and([None, Some(true)]), None);
        assert_eq!(and([None, Some(false)]), Some(false));
        assert_eq!(or([None, Some(true)]), Some(true));
        assert_eq!(or([None, Some(false)]), None);
    }
}
