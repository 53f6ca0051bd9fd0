//! Turns file names and titles into names for an API.

use crate::read::ascii::ascii;
use vivarium_catalog::catalog::capitalize;
use vivarium_catalog::sdl;

/// Words that are the same in the singular.
const UNCHANGED: [&str; 12] = [
    "News",
    "Series",
    "Species",
    "Diabetes",
    "Physics",
    "Mathematics",
    "Economics",
    "Politics",
    "Analytics",
    "Alias",
    "Gas",
    "Lens",
];
/// Words whose plural has an `s` more, although it ends like that of another singular.
const WITH_S: [&str; 16] = [
    "Movie", "Cookie", "Pie", "Tie", "Calorie", "Zombie", "Selfie", "Rookie", "Brownie", "Smoothie", "Hoodie",
    "Prairie", "Goalie", "Cache", "Niche", "Headache",
];
/// Words whose plural has `es` more, although it ends like that of another singular.
const WITH_ES: [&str; 14] = [
    "Status", "Bus", "Campus", "Virus", "Bonus", "Census", "Surplus", "Alias", "Gas", "Lens", "Hero", "Potato",
    "Tomato", "Echo",
];
/// Other plurals, and their singulars.
const IRREGULAR: [(&str, &str); 10] = [
    ("Analyses", "Analysis"),
    ("Diagnoses", "Diagnosis"),
    ("Theses", "Thesis"),
    ("Crises", "Crisis"),
    ("Quizzes", "Quiz"),
    ("Shelves", "Shelf"),
    ("Wolves", "Wolf"),
    ("Knives", "Knife"),
    ("Indices", "Index"),
    ("Matrices", "Matrix"),
];

/// `Sample Number` to `sampleNumber`. `fallback` is prepended to a name that does not begin with a letter.
pub fn camel_case(title: &str, fallback: &str) -> String {
    let word = |word: &str| {
        let word = if word.contains(char::is_lowercase) { word.to_owned() } else { word.to_lowercase() };
        capitalize(&word.chars().map(ascii).collect::<String>())
    };
    // An accent may be a character of its own, after its letter.
    let title: String = title.chars().filter(|letter| !('\u{300}'..='\u{36f}').contains(letter)).collect();
    let joined: String = title.split(|letter: char| !letter.is_alphanumeric()).map(word).collect();
    if joined.starts_with(|first: char| first.is_ascii_alphabetic()) {
        sdl::root_fields(&joined).0
    } else {
        format!("{fallback}{joined}")
    }
}

/// The singular of a name in PascalCase, or else the name.
pub fn singular(name: &str) -> String {
    let (stem, word) = name.split_at(name.rfind(|letter: char| letter.is_ascii_uppercase()).unwrap_or(0));
    let known = |words: &[&'static str], ending: &str| {
        words.iter().copied().find(|one| word.strip_suffix(ending) == Some(*one))
    };
    let irregular = IRREGULAR.iter().find(|(many, _)| *many == word).map(|(_, one)| *one);
    if let Some(one) = irregular.or(known(&UNCHANGED, "")).or(known(&WITH_S, "s")).or(known(&WITH_ES, "es")) {
        return format!("{stem}{one}");
    }
    let endings = [
        ("People", "Person"),
        ("Children", "Child"),
        ("ies", "y"),
        ("sses", "ss"),
        ("xes", "x"),
        ("hes", "h"),
        ("s", ""),
    ];
    let candidates = endings.iter().filter_map(|(many, one)| Some(format!("{}{one}", name.strip_suffix(many)?)));
    let is_plural = !["ss", "us", "is"].iter().any(|ending| name.ends_with(ending));
    let is_right = |one: &String| is_plural && !one.is_empty() && sdl::root_fields(one).1.eq_ignore_ascii_case(name);
    candidates.into_iter().find(is_right).unwrap_or_else(|| name.to_owned())
}
