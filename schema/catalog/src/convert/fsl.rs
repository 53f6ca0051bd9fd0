//! FSL, the later schema language of Fauna. Its roles, functions and other expressions are quoted.

use super::draft::{Draft, Field, FieldAt, Head, Index, Kind, Type};
use super::tokens::{Statement, Token, written};
use super::{Product, fsl_type};
use crate::catalog::List;
use crate::sdl::root_fields;

/// The field for the time at which Fauna deletes a document.
const TTL: &str = "ttl";

/// A computed set that an index finds by one term: `compute orders: Set<Order> = (it => Order.byCustomer(it))`.
struct IndexedSet<'t> {
    at: FieldAt,
    index: String,
    statement: &'t Statement,
}

/// Reads one collection.
struct Reader<'d, 'a, 't> {
    draft: &'d mut Draft<'a>,
    owner: usize,
    sets: &'d mut Vec<IndexedSet<'t>>,
    /// The collection, the name and the only term of each such index.
    terms: &'d mut Vec<(usize, String, String)>,
}

pub(super) fn draft<'a>(source: &'a str, statements: &[Statement]) -> Draft<'a> {
    let mut draft = Draft::new(Product::Fauna, source);
    let (mut bodies, mut annotations) = (Vec::new(), Vec::new());
    for (at, statement) in statements.iter().enumerate() {
        // An annotation in a line of its own belongs to what follows.
        if statement.tokens[0].word().is_none() && statement.tokens.len() <= 3 && at + 1 < statements.len() {
            annotations.push(written(source, &statement.tokens));
            continue;
        }
        match collection(statement).filter(|(name, _)| draft.find(name).is_none()) {
            Some((name, body)) => {
                let mut each = Type { head: Head::named(name), kind: Kind::Collection, ..Type::default() };
                statement.comments.iter().for_each(|comment| each.head.notes.comment(comment));
                let in_front = &statement.tokens[..statement.tokens.len() - 3];
                annotations.extend((!in_front.is_empty()).then(|| written(source, in_front)));
                for annotation in annotations.drain(..) {
                    each.head.notes.task("this annotation was not carried over.");
                    each.head.notes.quote(annotation);
                }
                let key = each.add("id", "String");
                each.keep_ids(key, Product::Fauna);
                each.add_unique("id");
                bodies.push(body);
                draft.types.push(each);
            }
            None => leave_out(&mut draft, statement, &std::mem::take(&mut annotations)),
        }
    }
    let (mut sets, mut terms) = (Vec::new(), Vec::new());
    for (owner, body) in bodies.into_iter().enumerate() {
        Reader { draft: &mut draft, owner, sets: &mut sets, terms: &mut terms }.collection(body);
    }
    for set in &sets {
        pair(&mut draft, set, &terms);
    }
    for at in draft.places() {
        release_expiring(&mut draft, at);
    }
    draft
}

/// The name and the body of `collection Name { ... }`, which may follow an annotation.
fn collection(statement: &Statement) -> Option<(&str, &[Statement])> {
    let [.., keyword, name, body] = &statement.tokens[..] else { return None };
    let name = name.word().or(name.text()).filter(|name| apollo_compiler::Name::new(name).is_ok())?;
    Some((name, body.inside('{').filter(|_| keyword.word() == Some("collection"))?))
}

fn leave_out(draft: &mut Draft<'_>, statement: &Statement, annotations: &[&str]) {
    let text = written(draft.source, &statement.tokens);
    let advice = match statement.tokens[0].word() {
        Some("role") => "this role was left out. Rules are written with @access.",
        Some("function") | None => {
            "this function was left out. Write it in JavaScript, as a field of Query or Mutation with @function(role:)."
        }
        Some("access") => "this access provider was left out. Configure the server for its JWTs.",
        Some(_) => "this was left out, because it is declared twice or declares no collection with a plain name.",
    };
    draft.end.task(advice);
    annotations.iter().for_each(|annotation| draft.end.quote(annotation));
    draft.end.quote(text);
}

impl<'t> Reader<'_, '_, 't> {
    fn collection(&mut self, body: &'t [Statement]) {
        let is_field = |line: &&Statement| line.tokens.get(1).is_some_and(|colon| colon.is(':'));
        let (fields, others): (Vec<_>, Vec<_>) = body.iter().partition(is_field);
        if fields.is_empty() {
            let text = "this collection declares no fields. `vivarium schema infer` finds them in its exported files.";
            self.each().head.notes.task(text);
        }
        for line in fields {
            fsl_type::add_field(self.draft, self.owner, line);
        }
        for line in others {
            if !self.item(line) {
                self.quote(line);
            }
        }
    }

    /// Carries a line that is no field over, and returns whether it could.
    fn item(&mut self, line: &'t Statement) -> bool {
        let days = line.tokens.get(1).and_then(Token::number).and_then(|days| days.parse::<u32>().ok());
        match (line.tokens[0].word(), &line.tokens[1..], days) {
            (Some("history_days" | "ttl_days"), [_], Some(0)) => true,
            (Some("history_days"), [_], Some(days)) => {
                self.each().head.carry(format!("@history(retain: \"P{days}D\")"))
            }
            (Some("ttl_days"), [_], Some(days)) => {
                self.expiry().head.carry(format!("@default(now: true, plus: \"P{days}D\")"))
            }
            (Some("document_ttls"), [flag], _) => {
                if flag.word() == Some("true") {
                    self.expiry();
                }
                true
            }
            (Some("migrations"), ..) => {
                self.each().head.notes.say("The migrations were left out: an export has their result.");
                true
            }
            (Some("unique"), [paths], _) => self.unique(paths),
            (Some("index"), [name, body], _) => name.word().is_some_and(|name| self.index(name, body)),
            (Some("check"), [_, predicate @ ..], _) => self.check(predicate),
            (Some("compute"), ..) => self.set(line),
            _ => false,
        }
    }

    fn unique(&mut self, list: &Token) -> bool {
        let Some(fields) = paths(list).filter(|fields| !fields.is_empty()) else { return false };
        self.each().indexes.push(Index { name: None, fields, unique: true });
        true
    }

    /// The values after the first only spare Fauna a read of the document.
    fn index(&mut self, name: &str, body: &Token) -> bool {
        let part = |keyword: &str| {
            let line = body.inside('{')?.iter().find(|line| line.tokens[0].word() == Some(keyword));
            line.map_or(Some(Vec::new()), |line| paths(line.tokens.get(1)?))
        };
        let Some((terms, values)) = part("terms").zip(part("values")) else { return false };
        let clause = |verb: &str, fields: &[String]| {
            if fields.is_empty() { String::new() } else { format!(", {verb} by {}", fields.join(", ")) }
        };
        let clauses = format!("{}{}", clause("filtered", &terms), clause("ordered", &values));
        if let [only] = &terms[..] {
            self.terms.push((self.owner, name.to_owned(), only.clone()));
        }
        let order = values.into_iter().find(|value| !terms.contains(value));
        let fields = Vec::from_iter(terms.into_iter().chain(order));
        let each = self.each();
        each.head.notes.say(&format!("The index {name} is the list of {}{clauses}.", root_fields(&each.head.name).1));
        each.indexes.extend((!fields.is_empty()).then_some(Index { name: None, fields, unique: false }));
        true
    }

    /// A comparison of a required field with a number: `(doc => doc.stock >= 0)` or `(.stock >= 0)`.
    fn check(&mut self, predicate: &[Token]) -> bool {
        let Some([inner]) = predicate.first().filter(|_| predicate.len() == 1).and_then(|it| it.inside('(')) else {
            return false;
        };
        let test = match lambda(&inner.tokens) {
            Some((parameter, [subject, test @ ..])) if subject.word() == Some(parameter) => test,
            _ => &inner.tokens[..],
        };
        let [dot, name, signs @ .., number] = test else { return false };
        let operators = [(">=", "gte"), (">", "gt"), ("<=", "lte"), ("<", "lt"), ("==", "eq"), ("!=", "ne")];
        let operator = operators.iter().find(|(theirs, _)| *theirs == written(self.draft.source, signs));
        let each = self.each();
        let at = name.word().and_then(|name| each.find(name)).filter(|at| dot.is('.') && each.fields[*at].required);
        let (Some(at), Some((_, operator)), Some(number)) = (at, operator, number.number()) else { return false };
        each.fields[at].head.carry(format!("@check(expr: {{ {operator}: {number} }})"))
    }

    /// Adds the field of an [`IndexedSet`].
    fn set(&mut self, statement: &'t Statement) -> bool {
        let [_, name, .., equals, value] = &statement.tokens[..] else { return false };
        let Some([inner]) = value.inside('(').filter(|_| equals.is('=')) else { return false };
        let Some((parameter, [collection, _, index, call])) = lambda(&inner.tokens) else { return false };
        let is_parameter =
            matches!(call.inside('('), Some([only]) if written(self.draft.source, &only.tokens) == parameter);
        let name = name.word().filter(|name| is_parameter && self.each().find(name).is_none());
        let (Some(name), Some(collection), Some(index)) = (name, collection.word(), index.word()) else { return false };
        let at = (self.owner, self.each().add(name, collection));
        let field = self.draft.field_mut(at);
        field.list = Some(List { element_required: true });
        statement.comments.iter().for_each(|comment| field.head.notes.comment(comment));
        self.sets.push(IndexedSet { at, index: index.to_owned(), statement });
        true
    }

    /// The field of `@ttl`, which is added if it is new.
    fn expiry(&mut self) -> &mut Field {
        let each = self.each();
        let at = each.find(TTL).unwrap_or_else(|| {
            each.head.ours.push(format!("@ttl(field: \"{TTL}\")"));
            each.add(TTL, "DateTime")
        });
        &mut each.fields[at]
    }

    fn quote(&mut self, line: &Statement) {
        let text = written(self.draft.source, &line.tokens);
        let instead = match line.tokens[0].word() {
            Some("compute") => " @computed(expr:) derives a field.",
            Some("check") => " @check(expr:) takes a filter, and a @trigger can test anything.",
            _ => "",
        };
        let head = &mut self.each().head;
        head.notes.task(&format!("this was not carried over.{instead}"));
        head.notes.quote(text);
    }

    fn each(&mut self) -> &mut Type {
        &mut self.draft.types[self.owner]
    }
}

/// Makes a set the other side of the reference that its index has as its term, or else quotes it.
fn pair(draft: &mut Draft<'_>, set: &IndexedSet<'_>, terms: &[(usize, String, String)]) {
    let is_term = |other: &FieldAt| {
        let field = draft.field(*other);
        terms.iter().any(|(owner, index, term)| (*owner, index, term) == (other.0, &set.index, &field.head.name))
    };
    if let Some(other) = draft.candidates(set.at).into_iter().find(is_term) {
        return draft.link(set.at, other);
    }
    let text = written(draft.source, &set.statement.tokens);
    let field = draft.field_mut(set.at);
    field.is_left_out = true;
    field
        .head
        .notes
        .task("this was not carried over, because its index has no reference to this collection as its term.");
    field.head.notes.quote(text);
}

/// In Fauna, a reference to a document that has expired reads as null.
fn release_expiring(draft: &mut Draft<'_>, at: FieldAt) {
    let expires = draft.target(at).is_some_and(|target| draft.types[target].find(TTL).is_some());
    let field = draft.field_mut(at);
    if expires && field.list.is_none() {
        (field.required, field.on_delete) = (false, Some("SET_NULL"));
        field.head.notes.say("This is cleared when its record expires or is deleted.");
    }
}

/// The parameter and the body of `doc => ...` or `(doc) => ...`.
fn lambda(tokens: &[Token]) -> Option<(&str, &[Token])> {
    let [parameter, equals, arrow, body @ ..] = tokens else { return None };
    let name = match parameter.inside('(') {
        Some([only]) => only.tokens[0].word(),
        _ => parameter.word(),
    };
    Some((name.filter(|_| equals.is('=') && arrow.is('>'))?, body))
}

/// The fields in `[.a, desc(.b.c), mva(.d)]`; `None` if one is another expression.
fn paths(list: &Token) -> Option<Vec<String>> {
    fn path(tokens: &[Token]) -> Option<String> {
        if let [function, argument] = tokens
            && let (Some("asc" | "desc" | "mva"), Some([inner])) = (function.word(), argument.inside('('))
        {
            return path(&inner.tokens);
        }
        let step = |step: &[Token]| Some(step.get(1)?.word().filter(|_| step[0].is('.'))?.to_owned());
        Some(tokens.chunks(2).map(step).collect::<Option<Vec<String>>>()?.join("."))
    }
    list.inside('[')?.iter().map(|element| path(&element.tokens)).collect()
}
