//! Finds the value of an enum that a label in a file means.
//!
//! Invariant: a label never loses a sign, so `A-` is not `A`.

use vivarium_catalog::catalog::EnumValue;
use vivarium_storage::runtime::mutant;

/// The labels of an enum.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Labels {
    /// Each label with the name of its value: the names first, then the `@sql` names.
    exact: Vec<(String, String)>,
    /// The same, without letter case and word separators.
    folded: Vec<(String, String)>,
}

impl Labels {
    /// The labels of these values.
    pub fn of(values: &[EnumValue]) -> Labels {
        let names = values.iter().map(|value| (value.name.clone(), value.name.clone()));
        let sql_names = values.iter().filter_map(|value| Some((value.sql_name.clone()?, value.name.clone())));
        let exact: Vec<(String, String)> = names.chain(sql_names).collect();
        let folded = exact.iter().map(|(label, name)| (fold(label), name.clone())).collect();
        Labels { exact, folded }
    }

    /// The name of the value with this label, or of the only one whose label differs in case or word separators.
    pub fn find(&self, text: &str) -> Option<&str> {
        let exact = self.exact.iter().find(|(label, _)| label == text);
        if let Some((_, name)) = exact.filter(|_| !mutant("import-takes-first-similar-label")) {
            return Some(name);
        }
        let text = fold(text);
        let mut alike = self.folded.iter().filter(|(label, _)| *label == text).map(|(_, name)| name.as_str());
        let first = alike.next()?;
        (alike.all(|name| name == first) || mutant("import-takes-first-similar-label")).then_some(first)
    }
}

/// Lowercase, without the separators between words. One between digits stays: `1-2` is not `12`.
fn fold(label: &str) -> String {
    let (mut folded, mut gap) = (String::new(), String::new());
    for letter in label.chars() {
        if matches!(letter, ' ' | '_' | '-' | '.' | '/') {
            gap.push(letter);
            continue;
        }
        match folded.chars().next_back() {
            Some(last) if last.is_numeric() && letter.is_numeric() && !gap.is_empty() => folded.push('_'),
            Some(last) if last.is_alphanumeric() && letter.is_alphanumeric() => {}
            _ => folded.push_str(&gap),
        }
        gap.clear();
        folded.extend(letter.to_lowercase());
    }
    folded + &gap
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_label_means_one_value_or_none() {
        let catalog = vivarium_catalog::sdl::declare(
            r#"type T @collection { id: ID! e: E }
               enum E { A @sql(name: "A+") A2 @sql(name: "A-") B mW MW IN_PROGRESS PG_13 V1_2 }"#,
            None,
        )
        .unwrap();
        let vivarium_catalog::catalog::FieldKind::Enum(id) = catalog.collections[0].fields[0].kind else { panic!() };
        let labels = Labels::of(&catalog.enum_type(id).unwrap().values);
        for (text, name) in [("A+", "A"), ("A-", "A2"), ("a-", "A2"), ("MW", "MW"), ("mW", "mW")] {
            assert_eq!(labels.find(text), Some(name), "{text}");
        }
        for (text, name) in [("in progress", "IN_PROGRESS"), ("pg-13", "PG_13"), ("v1.2", "V1_2"), ("b", "B")] {
            assert_eq!(labels.find(text), Some(name), "{text}");
        }
        for text in ["B+", "B-", "-B", "mw", "v12", ""] {
            assert_eq!(labels.find(text), None, "{text}");
        }
    }
}
