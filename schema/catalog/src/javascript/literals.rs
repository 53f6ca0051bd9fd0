//! Finds the string literals of a module that are GraphQL operations, by following `tx` and the literals through
//! variables and the arguments of functions.
//!
//! Where `tx` is lost from sight, as in a callback or a property, a call of `run` or `admin` counts only if its
//! argument is plainly GraphQL.

use super::bindings::{Binding, Bindings, Parameter, Span};
use super::string;
use super::tokens::Tokens;
use std::collections::{BTreeMap, BTreeSet};

/// `tx` is followed through this many variables and calls.
const DEPTH_MAX: usize = 32;
/// Of a longer expression, only so many tokens are searched for a name.
const SEARCHED_TOKENS_MAX: usize = 200;
const KEYWORDS: [&str; 3] = ["query", "mutation", "fragment"];

/// A string, or a template without substitutions.
pub struct Literal<'s> {
    /// Its text, without quotes and escapes.
    pub value: String,
    /// It reaches `tx.run` or `tx.admin` as it is, so it has to be valid.
    pub is_operation: bool,
    /// With its quotes, if it has any.
    written: &'s str,
    is_quoted: bool,
    /// The line and the column of its opening quote.
    start: (u32, u32),
}

/// Whether an expression has the value that is asked for.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Certainty {
    No,
    Possible,
    Certain,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Wanted {
    Tx,
    /// `tx.run` or `tx.admin`.
    Method,
}

pub(super) struct Flow<'t, 's> {
    tokens: &'t Tokens<'s>,
    bindings: &'t Bindings<'s>,
    known: BTreeMap<(usize, Wanted), Certainty>,
    /// By function and index. All names of a pattern share one parameter.
    parameters: BTreeMap<(Option<usize>, usize, Wanted), Certainty>,
    /// What the calls of a function give, by its binding and the index of the parameter.
    arguments: BTreeMap<(usize, usize), Vec<Span>>,
    depth: usize,
}

/// The operations of a module, and its other literals that start as one does, in the order of the text.
pub fn literals(source: &str) -> Vec<Literal<'_>> {
    let tokens = Tokens::of(source);
    let bindings = Bindings::of(&tokens);
    let passed = Flow::new(&tokens, &bindings).passed_literals();
    let mut scanned = 0;
    let mut start = (1, 1);
    let literal = |at: usize| {
        let written = tokens.text(at);
        let value = string::value(written)?;
        let is_candidate = ["{", "#"].iter().chain(&KEYWORDS).any(|start| value.trim_start().starts_with(start));
        let is_operation = match passed.get(&at) {
            // A variable may start with a placeholder.
            Some(Certainty::Certain) => is_candidate || tokens.before(at) == "(",
            Some(_) => is_plainly_graphql(&value),
            None => false,
        };
        start = place_after(start, &source[scanned..tokens.offset(at)]);
        scanned = tokens.offset(at);
        (is_candidate || is_operation).then_some(Literal { value, is_operation, written, is_quoted: true, start })
    };
    (0..tokens.len()).filter(|at| tokens.is_string(*at)).filter_map(literal).collect()
}

impl<'s> Literal<'s> {
    /// The operation that is written so, with its opening quote at `start`. `None` if it is no valid string.
    pub(super) fn operation(written: &'s str, start: (u32, u32)) -> Option<Literal<'s>> {
        Some(Literal { value: string::value(written)?, is_operation: true, written, is_quoted: true, start })
    }

    /// A piece of a GraphQL file, which begins at `start`.
    pub(super) fn unquoted(written: &'s str, start: (u32, u32)) -> Literal<'s> {
        Literal { value: written.to_owned(), is_operation: false, written, is_quoted: false, start }
    }

    /// The line and the column in the module, from 1, of the character at this byte of the value.
    pub(crate) fn place(&self, value_offset: usize) -> (u32, u32) {
        if !self.is_quoted {
            return place_after(self.start, self.written.get(..value_offset).unwrap_or(self.written));
        }

        let index = self.value.char_indices().take_while(|(at, _)| *at < value_offset).count();
        let letters = string::decode(self.written).unwrap_or_default();
        let offset = letters.get(index).map_or(self.written.len() - 1, |(offset, _)| *offset);
        place_after(self.start, &self.written[..offset])
    }
}

/// The line and the column at the end of a text that begins at `start`.
pub(super) fn place_after(start: (u32, u32), text: &str) -> (u32, u32) {
    text.chars().fold(start, |(line, column), letter| if letter == '\n' { (line + 1, 1) } else { (line, column + 1) })
}

impl<'t, 's> Flow<'t, 's> {
    pub(super) fn new(tokens: &'t Tokens<'s>, bindings: &'t Bindings<'s>) -> Flow<'t, 's> {
        let mut arguments = BTreeMap::<_, Vec<Span>>::new();
        for (function, binding) in bindings.all.iter().enumerate() {
            for (index, start) in binding.calls.iter().flat_map(|call| tokens.elements(*call).enumerate()) {
                arguments.entry((function, index)).or_default().push(start..tokens.expression_end(start));
            }
        }
        Flow { tokens, bindings, known: BTreeMap::new(), parameters: BTreeMap::new(), arguments, depth: 0 }
    }

    /// Whether this token is certainly the member `name` of `tx`: as its property, or as a variable taken from it.
    pub(super) fn is_member_of_tx(&mut self, at: usize, name: &str) -> bool {
        let tokens = self.tokens;
        if tokens.is_member(at) {
            return at > 1
                && tokens.text(at) == name
                && self.expression(self.chain_start(at - 2)..at - 1, Wanted::Tx) == Certainty::Certain;
        }
        let bindings = self.bindings;
        let origin = bindings.meant(at).map(|index| &bindings.all[index].origin);
        let Some(origin) = origin.filter(|origin| origin.key == Some(name)) else { return false };
        let owner = match origin.parameter {
            Some(parameter) => self.parameter(parameter, Wanted::Tx),
            None => self.expression(origin.destructured.clone().unwrap_or_default(), Wanted::Tx),
        };
        owner == Certainty::Certain
    }

    /// The tokens of the literals that are the first argument of an operation, each with how sure that is.
    fn passed_literals(mut self) -> BTreeMap<usize, Certainty> {
        let tokens = self.tokens;
        let mut arguments = Vec::new();
        for call in (1..tokens.len()).filter(|at| tokens.text(*at) == "(" && tokens.is_name(at - 1)) {
            if !tokens.is_member(call - 1) || is_method(tokens.before(call)) {
                let certainty = self.expression(self.chain_start(call - 1)..call, Wanted::Method);
                arguments.push((certainty, call + 1..tokens.expression_end(call + 1)));
            }
        }
        arguments.retain(|(certainty, _)| *certainty > Certainty::No);
        // The certain ones are at the end, and so are followed first.
        arguments.sort_by_key(|(certainty, _)| *certainty);
        let mut passed = BTreeMap::new();
        let mut followed = BTreeSet::new();
        while let Some((certainty, argument)) = arguments.pop() {
            for at in self.alternatives(argument) {
                if tokens.is_string(at) {
                    passed.entry(at).or_insert(certainty);
                } else if let Some(index) = self.bindings.meant(at).filter(|index| followed.insert(*index)) {
                    arguments.extend(self.whole_values(index).into_iter().map(|value| (certainty, value)));
                }
            }
        }
        passed
    }

    /// The single tokens that an expression may result in: itself, or the branches of its conditions.
    fn alternatives(&self, span: Span) -> Vec<usize> {
        let tokens = self.tokens;
        let outer = std::iter::successors(Some(span.start), |at| Some(tokens.after(*at)));
        let starts = |at: usize| at == span.start || matches!(tokens.before(at), "?" | ":");
        let ends = |at: usize| at + 1 == span.end || tokens.text(at + 1) == ":";
        let searched = outer.take_while(|at| *at < span.end).take(SEARCHED_TOKENS_MAX);
        searched.take_while(|at| tokens.text(*at) != "=>").filter(|at| starts(*at) && ends(*at)).collect()
    }

    /// What a binding is given, unless that is only a piece from which it is built.
    fn whole_values(&self, index: usize) -> Vec<Span> {
        let binding = &self.bindings.all[index];
        let mut searched = binding.values.iter().flat_map(|value| value.clone().take(SEARCHED_TOKENS_MAX));
        if binding.is_appended_to || searched.any(|at| self.bindings.meant(at) == Some(index)) {
            return Vec::new();
        }
        let parameter = binding.origin.parameter.filter(|_| binding.origin.key.is_none());
        let arguments = parameter.into_iter().flat_map(|parameter| self.arguments(parameter));
        binding.values.iter().cloned().chain(arguments).collect()
    }

    /// What the calls of its function give for a parameter.
    fn arguments(&self, parameter: Parameter) -> Vec<Span> {
        let function = parameter.function.and_then(|at| self.bindings.meant(at));
        function.and_then(|function| self.arguments.get(&(function, parameter.index))).cloned().unwrap_or_default()
    }

    fn function_of(&self, parameter: Parameter) -> Option<&Binding<'_>> {
        Some(&self.bindings.all[self.bindings.meant(parameter.function?)?])
    }

    /// The first token of `a.b(c)[d].e`, from its last.
    pub(super) fn chain_start(&self, last: usize) -> usize {
        let tokens = self.tokens;
        let mut start = last;
        while last - start < SEARCHED_TOKENS_MAX {
            match tokens.text(start) {
                _ if tokens.is_member(start) => start = start.saturating_sub(2),
                ")" | "]" if tokens.partner(start) < start => start = tokens.partner(start),
                "(" | "[" if start > 0 && tokens.ends_operand(start - 1) && tokens.before(start) != "}" => start -= 1,
                _ => break,
            }
        }
        start
    }

    fn expression(&mut self, span: Span, wanted: Wanted) -> Certainty {
        if span.is_empty() || self.depth == DEPTH_MAX {
            return Certainty::No;
        }
        self.depth += 1;
        let certainty = if span.len() == 1 { self.name(span.start, wanted) } else { self.compound(span, wanted) };
        self.depth -= 1;
        certainty
    }

    fn compound(&mut self, span: Span, wanted: Wanted) -> Certainty {
        let tokens = self.tokens;
        let last = span.end - 1;
        if tokens.is_member(last) && self.chain_start(last) == span.start {
            let owner = self.expression(span.start..last - 1, Wanted::Tx);
            return property(owner, tokens.text(last), wanted);
        }
        let mut searched = span.take(SEARCHED_TOKENS_MAX);
        let is_made_of_it = match wanted {
            Wanted::Tx => searched.any(|at| self.expression(at..at + 1, wanted) == Certainty::Certain),
            // `tx.run.bind(tx)`
            Wanted::Method => searched.any(|at| is_method(tokens.text(at)) && tokens.text(at + 2) == "bind"),
        };
        if is_made_of_it { Certainty::Possible } else { Certainty::No }
    }

    fn name(&mut self, at: usize, wanted: Wanted) -> Certainty {
        let Some(index) = self.bindings.meant(at) else {
            return match (self.tokens.text(at), wanted) {
                ("tx", Wanted::Tx) => Certainty::Certain,
                ("this", Wanted::Tx) => Certainty::Possible,
                _ => Certainty::No,
            };
        };
        if let Some(known) = self.known.get(&(index, wanted)) {
            return *known;
        }
        // A cycle adds nothing.
        self.known.insert((index, wanted), Certainty::No);
        let bindings = self.bindings;
        let binding = &bindings.all[index];
        let first = self.origin(binding, wanted);
        let certainty = binding.values.iter().map(|value| self.expression(value.clone(), wanted)).fold(first, Ord::max);
        self.known.insert((index, wanted), certainty);
        certainty
    }

    fn origin(&mut self, binding: &Binding<'_>, wanted: Wanted) -> Certainty {
        let origin = &binding.origin;
        match (origin.parameter, origin.key) {
            (Some(parameter), Some(key)) => property(self.parameter(parameter, Wanted::Tx), key, wanted),
            (None, Some(key)) => {
                property(self.expression(origin.destructured.clone().unwrap_or_default(), Wanted::Tx), key, wanted)
            }
            (Some(parameter), None) => match (self.parameter(parameter, wanted), wanted) {
                (Certainty::Possible, Wanted::Tx) if binding.name == "tx" => Certainty::Certain,
                (Certainty::Possible, Wanted::Method) if !is_method(binding.name) => Certainty::No,
                (certainty, _) => certainty,
            },
            (None, None) => Certainty::No,
        }
    }

    fn parameter(&mut self, parameter: Parameter, wanted: Wanted) -> Certainty {
        let key = (parameter.function, parameter.index, wanted);
        if let Some(known) = self.parameters.get(&key) {
            return *known;
        }
        let unseen = match self.function_of(parameter) {
            Some(function) if function.is_exported && (parameter.index, wanted) == (1, Wanted::Tx) => {
                Certainty::Certain
            }
            Some(function) if !function.escapes && !function.calls.is_empty() => Certainty::No,
            _ => Certainty::Possible,
        };
        let arguments = self.arguments(parameter).into_iter();
        let certainty = arguments.map(|argument| self.expression(argument, wanted)).fold(unseen, Ord::max);
        self.parameters.insert(key, certainty);
        certainty
    }
}

/// Whether a property is what is wanted. `owner` says whether its object is `tx`, or holds it.
fn property(owner: Certainty, key: &str, wanted: Wanted) -> Certainty {
    match wanted {
        Wanted::Method if is_method(key) => owner,
        Wanted::Method => Certainty::No,
        Wanted::Tx if key == "tx" => Certainty::Certain,
        Wanted::Tx => owner.min(Certainty::Possible),
    }
}

fn is_method(name: &str) -> bool {
    matches!(name, "run" | "admin")
}

/// After its comments it has a selection set that starts with a name, at once or after a keyword.
pub(super) fn is_plainly_graphql(text: &str) -> bool {
    let code = Vec::from_iter(text.lines().filter(|line| !line.trim_start().starts_with('#'))).join(" ");
    let Some((head, selections)) = code.split_once('{') else { return false };
    let first_word = head.trim_start().split([' ', '\t', '(', '@']).next().unwrap_or_default();
    let is_of_selection = |letter: char| letter.is_ascii_alphabetic() || matches!(letter, '_' | '.' | '#');
    KEYWORDS.contains(&first_word) || head.trim().is_empty() && selections.trim_start().starts_with(is_of_selection)
}
