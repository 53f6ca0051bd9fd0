//! A revision of the changing schema: a number and a set of features.
//!
//! The SDL encodes both, which makes a repeated declaration idempotent.

use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The prefix of the type's description; the number and the features follow.
const DECLARED: &str = "Declared as ";

/// An optional part of the schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Feature {
    /// The field `extra`, and the required field `grade`, which always has its default.
    Extra,
    /// The field `title` is called `label`.
    Renamed,
    /// The collection `Shop`.
    Shop,
    /// An index over `size`.
    Index,
    /// `code` is unique.
    Unique,
    /// `worth` is three times `size`, not twice.
    Triple,
    /// `rate` is a Decimal, not an Int, also the one in `pack`.
    Exact,
    /// `marks` are a list, not one number.
    Listed,
    /// `mood` is a text, not an enum.
    Worded,
    /// `day` is a DateTime, not a Date.
    Timed,
    /// `near` are several things, not one.
    Several,
    /// The relation `back`.
    Back,
    /// `back` are several things, not one.
    Backs,
    /// `back` is the other side of `near`, not a relation of its own.
    Joined,
}

impl Feature {
    /// All of them.
    pub const ALL: [Feature; 14] = [
        Feature::Extra,
        Feature::Renamed,
        Feature::Shop,
        Feature::Index,
        Feature::Unique,
        Feature::Triple,
        Feature::Exact,
        Feature::Listed,
        Feature::Worded,
        Feature::Timed,
        Feature::Several,
        Feature::Back,
        Feature::Backs,
        Feature::Joined,
    ];
    /// Those that decide the shape of relations.
    pub const RELATED: [Feature; 4] = [Feature::Several, Feature::Back, Feature::Backs, Feature::Joined];

    fn word(self) -> &'static str {
        match self {
            Feature::Extra => "extra",
            Feature::Renamed => "renamed",
            Feature::Shop => "shop",
            Feature::Index => "index",
            Feature::Unique => "unique",
            Feature::Triple => "triple",
            Feature::Exact => "exact",
            Feature::Listed => "listed",
            Feature::Worded => "worded",
            Feature::Timed => "timed",
            Feature::Several => "several",
            Feature::Back => "back",
            Feature::Backs => "backs",
            Feature::Joined => "joined",
        }
    }
}

/// A schema: its declaration number and its features.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Revision {
    /// 0 is what the database begins with.
    pub number: u64,
    /// What it has.
    pub features: BTreeSet<Feature>,
}

impl Revision {
    /// The next revision, with these features toggled.
    pub fn toggled(&self, number: u64, toggles: &[Feature]) -> Revision {
        let mut features = self.features.clone();
        for feature in toggles {
            if !features.remove(feature) {
                features.insert(*feature);
            }
        }
        Revision { number, features }
    }

    /// True when it has this.
    pub fn has(&self, feature: Feature) -> bool {
        self.features.contains(&feature)
    }

    /// True when `near` and `back` are the two sides of one relation.
    pub fn joins(&self) -> bool {
        self.has(Feature::Back) && self.has(Feature::Joined)
    }

    /// The name of the field that is renamed.
    pub fn title(&self) -> &'static str {
        title(self.has(Feature::Renamed))
    }

    /// What a thing of a size is worth.
    pub fn worth(&self, size: i64) -> i64 {
        size * if self.has(Feature::Triple) { 3 } else { 2 }
    }

    /// The SDL.
    pub fn sdl(&self) -> String {
        let words: Vec<&str> = self.features.iter().map(|feature| feature.word()).collect();
        let on = |feature, one, other| if self.has(feature) { one } else { other };
        let number = on(Feature::Exact, "Decimal", "Int");
        let mut sdl = format!(
            "\"{DECLARED}{}: {}\"\ntype Thing @collection {{\n  id: ID!\n  name: String! @unique\n  \
             {}: String @rename(from: \"{}\")\n  code: Int{}\n  size: Int!{}\n  \
             worth: BigInt @computed(expr: \"size * {}\", stored: true) @index\n  \
             rate: {number} @index\n  pack: Pack\n  marks: {} @index\n  mood: {} @index\n  day: {} @index\n",
            self.number,
            words.join(" "),
            self.title(),
            title(!self.has(Feature::Renamed)),
            on(Feature::Unique, " @unique", ""),
            on(Feature::Index, " @index", ""),
            self.worth(1),
            on(Feature::Listed, "[Int!]", "Int"),
            on(Feature::Worded, "String", "Mood"),
            on(Feature::Timed, "DateTime", "Date"),
        );
        sdl += &self.relation("near", Feature::Several, "back");
        if self.has(Feature::Back) {
            sdl += &self.relation("back", Feature::Backs, "near");
        }
        sdl += on(Feature::Extra, "  extra: Int\n  grade: Int! @default(value: 7)\n", "");
        sdl += &format!("}}\n\ntype Pack {{\n  rate: {number}\n}}\n");
        sdl += on(Feature::Worded, "", "\nenum Mood {\n  CALM\n  WILD\n}\n");
        let shop = "\ntype Shop @collection {\n  id: ID!\n  name: String! @unique\n  stock: Int!\n}\n";
        sdl + on(Feature::Shop, shop, "")
    }

    fn relation(&self, name: &str, many: Feature, other: &str) -> String {
        let kind = if self.has(many) { "[Thing!]!" } else { "Thing" };
        let inverse = match name {
            _ if self.joins() => format!("inverse: \"{other}\", "),
            "back" => "inverse: null, ".to_owned(),
            _ => String::new(),
        };
        let is_one_to_one = self.joins() && !self.has(Feature::Several) && !self.has(Feature::Backs);
        let holds = if is_one_to_one && name == "near" { "holdsReference: true, " } else { "" };
        format!("  {name}: {kind} @relation({inverse}{holds}onDelete: SET_NULL)\n")
    }

    /// Parses the revision of an SDL.
    pub fn parse(sdl: &str) -> Option<Revision> {
        let (_, said) = sdl.split_once(DECLARED)?;
        let (number, words) = said.split_once('"')?.0.split_once(':')?;
        let features = Feature::ALL.into_iter().filter(|feature| words.split(' ').any(|word| word == feature.word()));
        Some(Revision { number: number.parse().ok()?, features: features.collect() })
    }

    /// Reads everything that there is under this schema.
    pub fn document(&self) -> String {
        let mut document = format!(
            "query {{ things(first: 1000) {{ totalCount nodes {{ name title: {} code size {CONVERTED} {} {} {} }} }} ",
            self.title(),
            related("near", self.has(Feature::Several)),
            if self.has(Feature::Back) { related("back", self.has(Feature::Backs)) } else { String::new() },
            if self.has(Feature::Extra) { "extra grade" } else { "" },
        );
        if self.has(Feature::Shop) {
            document += "shops(first: 1000) { totalCount nodes { name stock } } ";
        }
        document + "}"
    }
}

/// Selects the fields that change their types.
pub const CONVERTED: &str = "rate pack { rate } marks mood day";

/// Selects the names of related things.
pub fn related(field: &str, are_several: bool) -> String {
    if are_several {
        format!("{field}(first: 100, orderBy: [{{ name: ASC }}]) {{ nodes {{ name }} }}")
    } else {
        format!("{field} {{ name }}")
    }
}

/// The name of the field that is renamed.
pub fn title(renamed: bool) -> &'static str {
    if renamed { "label" } else { "title" }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_schema_is_that_of_no_declaration() {
        assert_eq!(Revision::default().sdl(), include_str!("things.graphql"));
    }

    #[test]
    fn an_sdl_says_which_revision_it_is() {
        let mut revision = Revision::default();
        for (number, feature) in (1..).zip(Feature::ALL) {
            assert_eq!(Revision::parse(&revision.sdl()), Some(revision.clone()));
            revision = revision.toggled(number, &[feature]);
        }
        assert_eq!(
            revision.sdl(),
            "\"Declared as 14: extra renamed shop index unique triple exact listed worded timed several back backs joined\"\n\
             type Thing @collection {\n  id: ID!\n  name: String! @unique\n  label: String @rename(from: \"title\")\n  \
             code: Int @unique\n  size: Int! @index\n  \
             worth: BigInt @computed(expr: \"size * 3\", stored: true) @index\n  rate: Decimal @index\n  pack: Pack\n  \
             marks: [Int!] @index\n  mood: String @index\n  day: DateTime @index\n  \
             near: [Thing!]! @relation(inverse: \"back\", onDelete: SET_NULL)\n  \
             back: [Thing!]! @relation(inverse: \"near\", onDelete: SET_NULL)\n  extra: Int\n  \
             grade: Int! @default(value: 7)\n}\n\n\
             type Pack {\n  rate: Decimal\n}\n\ntype Shop @collection {\n  id: ID!\n  name: String! @unique\n  stock: Int!\n}\n"
        );
        assert_eq!(revision.toggled(15, &[Feature::Extra]).features.len(), 13);
    }
}
