//! Prints a draft as SDL, and records where each part begins, so that the compiler's errors can be traced to it.

use super::draft::{Draft, Field, Head, Kind, Type, quoted};
use super::fit::SCALAR;
use super::notes::Notes;
use crate::sdl::{SchemaError, root_fields};

/// A type's first line that is longer has a line for each directive.
const COLUMNS_MAX: usize = 120;

/// A type, one of its fields, or one of their directives in [`Head::ours`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Part {
    pub(super) owner: usize,
    pub(super) field: Option<usize>,
    pub(super) directive: Option<usize>,
}

/// The SDL of a draft.
#[derive(Default)]
pub(super) struct Printed {
    pub(super) sdl: String,
    lines: usize,
    /// The line and the column of each part, from 1, ascending.
    starts: Vec<((usize, usize), Part)>,
}

impl Printed {
    pub(super) fn of(draft: &Draft<'_>) -> Printed {
        let mut printed = Printed::default();
        printed.notes(&draft.notes, "");
        for (owner, each) in draft.types.iter().enumerate() {
            if each.kind != Kind::LeftOut {
                printed.write("\n");
                printed.definition(draft, owner);
            } else {
                printed.write("\n");
                printed.notes(&each.head.notes, "");
                each.fields.iter().for_each(|field| printed.notes(&field.head.notes, ""));
            }
        }
        if !draft.end.lines().is_empty() {
            printed.write("\n");
            printed.notes(&draft.end, "");
        }
        printed
    }

    /// The part that an error is about.
    pub(super) fn part(&self, error: &SchemaError) -> Option<Part> {
        let place = (error.line as usize, error.column as usize);
        let after = self.starts.partition_point(|(start, _)| *start <= place);
        Some(self.starts[after.checked_sub(1)?].1)
    }

    fn definition(&mut self, draft: &Draft<'_>, owner: usize) {
        let each = &draft.types[owner];
        let part = Part { owner, field: None, directive: None };
        let named = |name: &String| draft.find(name).map(|at| &draft.types[at]);
        let types = each.types.iter().filter_map(named);
        let types =
            types.filter(|other| each.kind == Kind::Union || other.kind == Kind::Interface && each.is_collection());
        let types = Vec::from_iter(types.map(|other| other.head.printed_name()));
        let (keyword, name) = (keyword(each.kind), each.head.printed_name());
        let mut first = format!("{keyword} {name}");
        if each.kind != Kind::Union && !types.is_empty() {
            first += &format!(" implements {}", types.join(" & "));
        }
        first += &generated_directives(each);
        let is_long = first.len() + each.head.ours.iter().map(|it| it.len() + 1).sum::<usize>() + 2 > COLUMNS_MAX;
        self.beginning(&each.head, "", part);
        self.write(&first);
        self.directives(&each.head, if is_long { "\n  " } else { " " }, part);
        if each.kind == Kind::Union {
            return self.write(&format!(" = {}\n", types.join(" | ")));
        }
        self.write(if each.is_collection() || each.kind == Kind::Interface { " {\n  id: ID!\n" } else { " {\n" });
        let (ids, others): (Vec<_>, Vec<_>) = each.fields.iter().enumerate().partition(|(_, field)| field.is_source_id);
        for (at, field) in ids.into_iter().chain(others) {
            self.field(draft, field, Part { field: Some(at), ..part });
        }
        self.write("}\n");
    }

    fn field(&mut self, draft: &Draft<'_>, field: &Field, part: Part) {
        if field.is_left_out {
            return self.notes(&field.head.notes, "  ");
        }
        self.beginning(&field.head, "  ", part);
        self.write(field.head.printed_name());
        if !field.of.is_empty() {
            let declared = draft.find(&field.of).map(|at| draft.types[at].head.printed_name());
            self.write(&format!(": {}", field.type_text(declared.unwrap_or(field.of.trim_start_matches(SCALAR)))));
        }
        self.directives(&field.head, " ", part);
        self.write("\n");
    }

    fn beginning(&mut self, head: &Head, indent: &str, part: Part) {
        self.notes(&head.notes, indent);
        if let Some(description) = &head.description {
            self.write(&format!("{indent}{}\n", quoted(description)));
        }
        self.write(indent);
        self.mark(part);
    }

    fn directives(&mut self, head: &Head, separator: &str, part: Part) {
        for (at, directive) in head.ours.iter().enumerate() {
            self.write(separator);
            self.mark(Part { directive: Some(at), ..part });
            self.write(directive);
        }
    }

    fn notes(&mut self, notes: &Notes, indent: &str) {
        for line in notes.lines() {
            self.write(&format!("{indent}# {line}\n"));
        }
    }

    fn mark(&mut self, part: Part) {
        let column = self.sdl.len() - self.sdl.rfind('\n').map_or(0, |end| end + 1);
        self.starts.push(((self.lines + 1, column + 1), part));
    }

    fn write(&mut self, text: &str) {
        // The compiler counts a line at each of these too.
        let text = text.replace('\u{85}', "\\u0085").replace('\u{2028}', "\\u2028").replace('\u{2029}', "\\u2029");
        let text = text.replace('\u{b}', "\\u000b").replace('\u{c}', "\\u000c");
        self.lines += text.matches('\n').count();
        self.sdl.push_str(&text);
    }
}

fn keyword(kind: Kind) -> &'static str {
    match kind {
        Kind::Enum => "enum",
        Kind::Interface => "interface",
        Kind::Union => "union",
        Kind::Collection | Kind::Embedded | Kind::LeftOut => "type",
    }
}

/// The directives that follow from a type's name, which may still change.
fn generated_directives(each: &Type) -> String {
    let (singular, plural) = root_fields(each.head.printed_name());
    let mut text = match each.kind {
        Kind::Collection | Kind::Interface | Kind::Union if singular == plural => {
            format!(" @collection(plural: \"{singular}List\")")
        }
        Kind::Collection => " @collection".to_owned(),
        _ => return String::new(),
    };
    // An import finds a file's collection by its type, its plural or its table.
    let file = each.table.as_ref().unwrap_or(&each.head.name);
    if each.is_collection() && ![&singular, &plural].iter().any(|name| name.eq_ignore_ascii_case(file)) {
        text += &format!(" @table(name: {})", quoted(file));
    }
    text
}
