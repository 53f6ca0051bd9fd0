//! A text, cut into parts that are parsed one by one, so that the next text can keep those that it has too.
//!
//! All that is asked of every part lies in the part itself: following a pointer for each would cost a cache miss.

use super::outline::Outline;
use super::{document, excerpt, extension};
use apollo_compiler::ast::Definition;

/// A text is cut after this. Inside a string or a value it leaves a part that does not parse.
const DEFINITION_END: &str = "\n}";

/// A text and its parts.
#[derive(Default)]
pub(super) struct Parts {
    pub(super) text: String,
    /// All of the text, in its order.
    pub(super) all: Vec<Part>,
}

/// Whole definitions.
pub(super) struct Part {
    bytes: usize,
    pub(super) definitions: Vec<Definition>,
    pub(super) outline: Outline,
    pub(super) has_extension: bool,
    pub(super) has_only_objects: bool,
    /// See [`excerpt::is_local`].
    pub(super) is_local: bool,
    /// Those of its definitions.
    pub(super) names: NameFilter,
    /// The types of its fields.
    pub(super) field_types: NameFilter,
}

/// A Bloom filter of a few names.
#[derive(Clone, Copy)]
pub(super) struct NameFilter(u128);

/// The parts of the next text, in its order.
pub(super) struct NextParts(Vec<NextPart>);

enum NextPart {
    /// The position of an earlier one. These ascend.
    Kept(usize),
    Parsed(Box<Part>),
}

impl Parts {
    /// `None` if a part does not parse. One that the text repeats or has moved forward is parsed again.
    pub(super) fn parse_next(&self, sdl: &str, parsed_bytes: &mut usize) -> Option<NextParts> {
        if sdl.len() > document::SDL_BYTES_MAX {
            return None;
        }
        let (texts, mut next) = (self.texts(), Vec::with_capacity(self.all.len() + 1));
        let (mut rest, mut passed) = (sdl, 0);
        while !rest.is_empty() {
            let length = match texts[passed..] {
                // Only the last part may lack its end.
                [same, _, ..] if rest.starts_with(same) => same.len(),
                _ => rest.find(DEFINITION_END).map_or(rest.len(), |at| at + DEFINITION_END.len()),
            };
            let text;
            (text, rest) = rest.split_at(length);
            if let Some(at) = (passed..texts.len()).find(|at| texts[*at] == text) {
                next.push(NextPart::Kept(at));
                passed = at + 1;
            } else {
                *parsed_bytes += text.len();
                next.push(NextPart::Parsed(Box::new(Part::parse(text)?)));
            }
        }
        Some(NextParts(next))
    }

    /// Takes on the text that [`Parts::parse_next`] has parsed.
    pub(super) fn advance(&mut self, sdl: &str, next: NextParts) {
        let mut earlier = std::mem::take(&mut self.all).into_iter().enumerate();
        self.all.extend(next.0.into_iter().map(|part| match part {
            NextPart::Kept(kept) => earlier.find(|(at, _)| *at == kept).expect("the positions ascend").1,
            NextPart::Parsed(part) => *part,
        }));
        sdl.clone_into(&mut self.text);
    }

    fn texts(&self) -> Vec<&str> {
        let mut end = 0;
        let text = |part: &Part| {
            end += part.bytes;
            &self.text[end - part.bytes..end]
        };
        self.all.iter().map(text).collect()
    }
}

impl NextParts {
    pub(super) fn all<'p>(&'p self, earlier: &'p Parts) -> Vec<&'p Part> {
        let part = |part: &'p NextPart| match part {
            NextPart::Kept(at) => &earlier.all[*at],
            NextPart::Parsed(part) => part,
        };
        self.0.iter().map(part).collect()
    }

    /// Those that only one of the two texts has in its place.
    pub(super) fn changed<'p>(&'p self, earlier: &'p Parts) -> Vec<&'p Part> {
        let (mut changed, mut passed) = (Vec::new(), 0);
        for part in &self.0 {
            match part {
                NextPart::Kept(at) => {
                    changed.extend(&earlier.all[passed..*at]);
                    passed = at + 1;
                }
                NextPart::Parsed(part) => changed.push(&**part),
            }
        }
        changed.extend(&earlier.all[passed..]);
        changed
    }
}

impl Part {
    fn parse(text: &str) -> Option<Part> {
        let parsed = document::parse(text).ok()?;
        let objects = parsed.definitions.iter().filter_map(Definition::as_object_type_definition);
        let fields = objects.clone().flat_map(|object| &object.fields);
        Some(Part {
            bytes: text.len(),
            outline: Outline::of_parsed(text, &parsed),
            has_extension: parsed.definitions.iter().any(extension::is_extension),
            has_only_objects: objects.count() == parsed.definitions.len(),
            is_local: parsed.definitions.iter().all(excerpt::is_local),
            names: NameFilter::of(parsed.definitions.iter().filter_map(|each| Some(each.name()?.as_str()))),
            field_types: NameFilter::of(fields.map(|field| field.ty.inner_named_type().as_str())),
            definitions: parsed.definitions,
        })
    }
}

impl NameFilter {
    pub(super) fn of<'n>(names: impl IntoIterator<Item = &'n str>) -> NameFilter {
        let position = |name: &str| name.bytes().fold(0, |hash, byte| (hash * 31 + u32::from(byte)) % 127);
        NameFilter(names.into_iter().fold(0, |bits, name| bits | 1 << position(name)))
    }

    /// False only if no name is in both.
    pub(super) fn may_overlap(self, other: NameFilter) -> bool {
        self.0 & other.0 != 0
    }
}

/// The definitions of the parts that pass a test.
pub(super) fn definitions<'p>(
    parts: &[&'p Part],
    test: impl Fn(&Part) -> bool,
) -> impl Iterator<Item = &'p Definition> {
    parts.iter().copied().filter(move |part| test(part)).flat_map(|part| &part.definitions)
}
