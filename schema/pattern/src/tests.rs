//! Patterns over an alphabet, compared with the `regex` crate.

use super::*;
use proptest::prelude::*;
use proptest::sample::select;

const OPTIONS: Options = Options { ignore_case: false, bytes_max: 1 << 20, cache_bytes_max: 1 << 20, depth_max: 50 };

#[test]
fn counted_unicode_classes_fit() {
    for (pattern, matching, other) in [
        (r"^\w{3,64}$", "Émile_名前", "a-b"),
        (r"^[\w.+-]{1,64}@[\w.-]{1,255}$", "zoë@bücher.example", "zoë@"),
        (r"^[\p{L} ]{1,1000}$", "Ελένη Π", "R2"),
    ] {
        let compiled = Pattern::new(pattern, OPTIONS).expect(pattern);
        assert!(compiled.is_match(matching) && !compiled.is_match(other), "{pattern}");
    }
}

#[test]
fn the_size_is_bounded() {
    for pattern in [r"(\w{1000}){1000}", r"((\w{4000000000}){4000000000}){4000000000}", "^(?s).{0,50000}$"] {
        assert_eq!(Pattern::new(pattern, OPTIONS).err(), Some(Error::TooLarge), "{pattern}");
    }
}

fn pattern() -> impl Strategy<Value = String> {
    let atoms = [
        r"\w",
        r"\W",
        r"\d",
        r"\s",
        r"\p{Greek}",
        ".",
        "[^é]",
        "[é-名]",
        "a",
        "k",
        "é",
        "名",
        "😀",
        r"\b",
        r"\B",
        "^",
        "$",
        "(?m:$)",
        r"(?-u:\w)",
        r"(?-u:\b)",
        r"\b{start}",
        r"\.",
        "",
    ];
    select(atoms.to_vec()).prop_map(str::to_owned).prop_recursive(3, 8, 2, |inner| {
        let forms = select(vec!["AB", "(A|B)", "(?:A)?B", "(A){2}", "(?:A){1,2}?B", "(?:A)*B", "(?:(?:A)+)?"]);
        (forms, inner.clone(), inner).prop_map(|(form, one, other)| {
            let part = |part: char| match part {
                'A' => one.clone(),
                'B' => other.clone(),
                _ => part.to_string(),
            };
            form.chars().map(part).collect::<String>()
        })
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn an_alphabet_changes_no_match(
        drawn in pattern(),
        ignore_case in any::<bool>(),
        texts in proptest::collection::vec("[aAk\u{212a}1٣ \n.éÉëλ名前€😀𝒜\u{a0}\u{d7ff}\u{e000}]{0,8}", 20),
    ) {
        let pattern = format!(r"{drawn}|€\w{{3}}");
        let ours = Pattern::new(&pattern, Options { ignore_case, ..OPTIONS }).expect("it is small");
        let theirs = RegexBuilder::new(&pattern).case_insensitive(ignore_case).build().expect("it is small");
        prop_assert!(ours.alphabet.is_some());
        for text in &texts {
            let search = ours.search(text);
            let ranges = Vec::from_iter(theirs.find_iter(text).map(|found| found.range()));
            prop_assert_eq!(Vec::from_iter(search.ranges()), ranges);
            let groups = theirs.captures(text).map(|found| Vec::from_iter(found.iter().map(|it| Some(it?.as_str()))));
            prop_assert_eq!(search.at(0).map(|found| found.groups), groups);
        }
    }
}
