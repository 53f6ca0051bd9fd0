//! The variables and parameters of a module: which one each name means, what is assigned to it, and where it is called.

use super::tokens::Tokens;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

/// The tokens of an expression or of a scope.
pub(super) type Span = Range<usize>;

/// A declared name.
#[derive(Default)]
pub(super) struct Binding<'s> {
    pub(super) name: &'s str,
    /// The token that declares it.
    declared: usize,
    scope: Span,
    pub(super) origin: Origin<'s>,
    /// What is assigned to it.
    pub(super) values: Vec<Span>,
    /// It is the target of `+=`.
    pub(super) is_appended_to: bool,
    /// The parentheses of its calls.
    pub(super) calls: Vec<usize>,
    /// It is read other than for a call.
    pub(super) escapes: bool,
    pub(super) is_exported: bool,
}

/// Where a binding gets its first value.
#[derive(Clone, Default)]
pub(super) struct Origin<'s> {
    pub(super) parameter: Option<Parameter>,
    /// The value that its pattern takes apart.
    pub(super) destructured: Option<Span>,
    /// The property that it gets from that value, or from the argument.
    pub(super) key: Option<&'s str>,
}

#[derive(Clone, Copy)]
pub(super) struct Parameter {
    /// The token that names its function.
    pub(super) function: Option<usize>,
    pub(super) index: usize,
}

pub(super) struct Bindings<'s> {
    pub(super) all: Vec<Binding<'s>>,
    /// The binding that each token means.
    meant: Vec<Option<usize>>,
}

/// Finds the declarations.
struct Declarations<'t, 's> {
    tokens: &'t Tokens<'s>,
    all: Vec<Binding<'s>>,
    /// The scopes of `let`, and those of `var`, around the current token.
    blocks: Vec<Span>,
    functions: Vec<Span>,
}

impl<'s> Bindings<'s> {
    pub(super) fn of(tokens: &Tokens<'s>) -> Bindings<'s> {
        let mut declarations = Declarations { tokens, all: Vec::new(), blocks: Vec::new(), functions: Vec::new() };
        (0..tokens.len()).for_each(|at| declarations.visit(at));
        let mut bindings = Bindings { all: declarations.all, meant: vec![None; tokens.len()] };
        bindings.all.sort_by_key(|binding| (binding.scope.start, Reverse(binding.scope.end)));
        bindings.resolve(tokens);
        bindings
    }

    /// The index of the binding that this token means.
    pub(super) fn meant(&self, at: usize) -> Option<usize> {
        *self.meant.get(at)?
    }

    fn resolve(&mut self, tokens: &Tokens<'s>) {
        let mut visible: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
        let mut entered = 0;
        let mut export_list = 0..0;
        for at in 0..tokens.len() {
            while let Some(binding) = self.all.get(entered).filter(|binding| binding.scope.start <= at) {
                visible.entry(binding.name).or_default().push(entered);
                entered += 1;
            }
            if tokens.text(at) == "{" && tokens.before(at) == "export" {
                export_list = at..tokens.partner(at);
            }
            let is_key = || tokens.text(at + 1) == ":" && matches!(tokens.before(at), "{" | ",");
            if !tokens.is_name(at) || tokens.is_member(at) || is_key() || tokens.before(at) == "as" {
                continue;
            }
            let Some(stack) = visible.get_mut(tokens.text(at)) else { continue };
            while stack.last().is_some_and(|last| self.all[*last].scope.end <= at) {
                stack.pop();
            }
            let Some(&index) = stack.last() else { continue };
            self.meant[at] = Some(index);
            if export_list.contains(&at) {
                self.all[index].is_exported = true;
            } else {
                self.all[index].note_use(tokens, at);
            }
        }
    }
}

impl Binding<'_> {
    fn note_use(&mut self, tokens: &Tokens<'_>, at: usize) {
        match tokens.text(at + 1) {
            "=" | "??=" | "||=" => self.values.push(at + 2..tokens.expression_end(at + 2)),
            "+=" => self.is_appended_to = true,
            _ if at == self.declared => {}
            "(" => self.calls.push(at + 1),
            _ => self.escapes = true,
        }
    }
}

impl<'s> Declarations<'_, 's> {
    fn visit(&mut self, at: usize) {
        let tokens = self.tokens;
        for scopes in [&mut self.blocks, &mut self.functions] {
            while scopes.last().is_some_and(|scope| scope.end <= at) {
                scopes.pop();
            }
        }
        let next = tokens.after(at);
        match (tokens.text(at), tokens.text(next)) {
            _ if tokens.is_member(at) => {}
            ("{", _) => self.blocks.push(at..next),
            ("(", _) if tokens.opens_condition(at) => self.blocks.push(at..self.body_end(next)),
            ("(", "{") => self.function(at, next),
            (_, "=>") if tokens.text(at) != ")" => self.function(at, next + 1),
            ("var", _) => self.variables(at, self.innermost(&self.functions)),
            ("let" | "const", _) => self.variables(at, self.innermost(&self.blocks)),
            _ => {}
        }
    }

    /// `head` is its parenthesis, or the only parameter of an arrow function.
    fn function(&mut self, head: usize, body: usize) {
        let tokens = self.tokens;
        let scope = head..self.body_end(body);
        let function = self.name_of_function(head);
        let parameters = if tokens.text(head) == "(" { Vec::from_iter(tokens.elements(head)) } else { vec![head] };
        for (index, pattern) in parameters.into_iter().enumerate() {
            let origin = Origin { parameter: Some(Parameter { function, index }), ..Origin::default() };
            self.pattern(pattern, &scope, origin);
        }
        if tokens.before(head) != "catch" {
            self.functions.push(scope);
        }
    }

    /// The variable that it is assigned to, or else the name of its declaration, which is declared here.
    fn name_of_function(&mut self, head: usize) -> Option<usize> {
        let tokens = self.tokens;
        let skip = |at: usize, word: &str| if tokens.before(at) == word { at - 1 } else { at };
        let own = head.checked_sub(1).filter(|own| tokens.before(skip(*own, "*")) == "function");
        let start = ["*", "function", "async"].into_iter().fold(own.unwrap_or(head), skip);
        match (tokens.before(start), own) {
            ("=", _) => start.checked_sub(2),
            ("(" | "," | ":" | "?" | "=>" | "return", _) | (_, None) => None,
            (before, Some(own)) => {
                self.declare(own, self.innermost(&self.blocks), Origin::default()).is_exported = before == "export";
                Some(own)
            }
        }
    }

    fn variables(&mut self, keyword: usize, scope: Span) {
        let tokens = self.tokens;
        let first = self.all.len();
        let mut at = keyword;
        while (at == keyword || tokens.text(at) == ",") && self.starts_pattern(at + 1) {
            let value = tokens.after(at + 1) + 1;
            let is_destructured = !tokens.is_name(at + 1) && tokens.before(value) == "=";
            let destructured = is_destructured.then(|| value..tokens.expression_end(value));
            self.pattern(at + 1, &scope, Origin { destructured, ..Origin::default() });
            at = tokens.expression_end(at + 1);
        }
        for binding in &mut self.all[first..] {
            binding.is_exported = tokens.before(keyword) == "export";
        }
    }

    /// A keyword may also be the key of a property, and then declares nothing.
    fn starts_pattern(&self, at: usize) -> bool {
        match self.tokens.text(at) {
            "{" | "[" => true,
            "var" | "let" | "const" => false,
            _ => self.tokens.is_name(at),
        }
    }

    /// Declares a name, or the names between braces or brackets.
    fn pattern(&mut self, start: usize, scope: &Span, origin: Origin<'s>) {
        let tokens = self.tokens;
        let mut ahead = vec![(start, None)];
        while let Some((at, key)) = ahead.pop() {
            match tokens.text(at) {
                "..." => ahead.push((at + 1, key.or(Some("")))),
                "[" => ahead.extend(tokens.elements(at).map(|element| (element, Some("")))),
                "{" => ahead.extend(tokens.elements(at).map(|property| {
                    let next = tokens.after(property);
                    (if tokens.text(next) == ":" { next + 1 } else { property }, Some(tokens.text(property)))
                })),
                _ if tokens.is_name(at) => {
                    self.declare(at, scope.clone(), Origin { key, ..origin.clone() });
                }
                _ => {}
            }
        }
    }

    fn declare(&mut self, declared: usize, scope: Span, origin: Origin<'s>) -> &mut Binding<'s> {
        self.all.push(Binding { name: self.tokens.text(declared), declared, scope, origin, ..Binding::default() });
        self.all.last_mut().expect("it was just added")
    }

    fn innermost(&self, scopes: &[Span]) -> Span {
        scopes.last().cloned().unwrap_or(0..self.tokens.len())
    }

    fn body_end(&self, body: usize) -> usize {
        if self.tokens.text(body) == "{" { self.tokens.after(body) } else { self.tokens.expression_end(body) }
    }
}
