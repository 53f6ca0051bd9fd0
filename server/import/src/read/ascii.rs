//! Writes the letters of titles in ASCII, as the names of fields have them.

use super::cell::normalize_name;
use vivarium_catalog::catalog::capitalize;

/// Lowercase letters of the Latin and Cyrillic alphabets, and how ASCII writes them.
const LETTERS: [(&str, &str); 38] = [
    ("àáâãäåāăąǎạảấầẩẫậắằẳẵặа", "a"),
    ("б", "b"),
    ("çćĉċč", "c"),
    ("ďđðд", "d"),
    ("èéêëēĕėęěẹẻẽếềểễệеёэє", "e"),
    ("ф", "f"),
    ("ĝğġģгґ", "g"),
    ("ĥħ", "h"),
    ("ìíîïĩīĭįıỉịиії", "i"),
    ("ĵ", "j"),
    ("ķк", "k"),
    ("ĺļľŀłл", "l"),
    ("м", "m"),
    ("ñńņňн", "n"),
    ("òóôõöøōŏőơọỏốồổỗộớờởỡợо", "o"),
    ("п", "p"),
    ("ŕŗřр", "r"),
    ("śŝşšșс", "s"),
    ("ţťŧțт", "t"),
    ("ùúûüũūŭůűųưụủứừửữựу", "u"),
    ("в", "v"),
    ("ŵ", "w"),
    ("ýÿŷỳỵỷỹйы", "y"),
    ("źżžз", "z"),
    ("æ", "ae"),
    ("œ", "oe"),
    ("ß", "ss"),
    ("þ", "th"),
    ("ж", "zh"),
    ("х", "kh"),
    ("ц", "ts"),
    ("ч", "ch"),
    ("ш", "sh"),
    ("щ", "shch"),
    ("ю", "yu"),
    ("я", "ya"),
    ("ĳ", "ij"),
    ("ъь", ""),
];

/// The normalized names that a field for this title may have besides the title itself: the one that `schema infer`
/// makes of it, then the one with German umlauts written out. None if a letter would be lost.
pub fn spellings(title: &str) -> Vec<String> {
    let title = normalize_name(title);
    if !title.chars().all(|letter| letter.is_ascii() || LETTERS.iter().any(|(letters, _)| letters.contains(letter))) {
        return Vec::new();
    }
    let written_out = title.replace('ä', "ae").replace('ö', "oe").replace('ü', "ue");
    let name = |title: &String| {
        let name: String = title.chars().map(ascii).collect();
        if name.starts_with(|first: char| first.is_ascii_digit()) { format!("field{name}") } else { name }
    };
    [&title, &written_out].into_iter().map(name).filter(|name| !name.is_empty() && *name != title).collect()
}

/// A letter in ASCII; empty if it has no such form.
pub fn ascii(letter: char) -> String {
    if letter.is_ascii() {
        return letter.to_string();
    }
    let lowercase = letter.to_lowercase().next().unwrap_or(letter);
    let found = LETTERS.iter().find(|(letters, _)| letters.contains(lowercase)).map(|(_, ascii)| (*ascii).to_owned());
    let found = found.or(lowercase.is_ascii().then(|| lowercase.to_string())).unwrap_or_default();
    if letter.is_uppercase() { capitalize(&found) } else { found }
}
