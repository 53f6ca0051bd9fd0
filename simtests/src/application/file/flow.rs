//! What the operations are for: setup, invariants, and flows, whose values pass from step to step.

use super::caller::{Api, Caller};
use super::definitions::{Definitions, Located};
use super::directive::{self, Use};
use super::expression::Expression;
use super::operation::Operation;
use super::source::{Error, Errors, Source};
use super::variable::{Known, Scope, Variable};
use super::{Claim, GENERATED, ME, Variables, Webhook};
use apollo_compiler::ast::OperationDefinition;
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use vivarium_schema::{Catalog, OperationKind, did_you_mean};

/// The most steps of a flow.
const STEPS_MAX: usize = 20;
/// The greatest `weight` and `times`: a run has 2,000 steps at most.
const COUNT_MAX: u32 = 1_000;

/// `@setup`.
#[derive(Clone, Debug)]
pub struct Setup {
    /// A mutation of an admin.
    pub operation: Operation,
    /// How often it runs, each time with new values.
    pub times: u32,
}

/// Steps that one client runs in order.
#[derive(Clone, Debug)]
pub struct Flow {
    /// That of `flow`, or of its only operation. Unique.
    pub name: String,
    /// How often it runs, relative to the others.
    pub weight: u32,
    /// The caller of all its steps.
    pub caller: Caller,
    /// At least one.
    pub steps: Vec<Step>,
}

/// An operation in a flow.
#[derive(Clone, Debug)]
pub struct Step {
    /// What is sent.
    pub operation: Operation,
    /// `if`, over the flow's values, including the variables of this step.
    pub condition: Option<Expression>,
    /// Over the answer and the flow's values, including the exports of this step.
    pub expect: Option<Expression>,
    /// The codes and reasons with which it may be refused. `None` allows all.
    pub refusals: Option<Vec<String>>,
    /// `refused: true`.
    pub must_be_refused: bool,
    /// If it must be refused, and is valid only for an admin: why the API of its caller refuses it.
    pub invalidity: Option<Error>,
    /// What is sent in place of the operation.
    pub webhook: Option<Webhook>,
    /// What follows an unknown outcome.
    pub retry: Retry,
    /// The exports that a variable which is sent is, or is computed from.
    pub derives_from: Vec<ExportAt>,
}

/// An export of a flow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ExportAt {
    /// The index of its step.
    pub step: usize,
    /// Its index among the exports of that step.
    pub export: usize,
}

/// What a client does when the outcome of a mutation is unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retry {
    /// It resends under one idempotency key.
    Key,
    /// It resends, and adds no key.
    Resend,
    /// It ends the flow.
    Never,
}

/// `@invariant`.
#[derive(Clone, Debug)]
pub struct Invariant {
    /// A query whose variables are `$me` or claims, or have defaults.
    pub operation: Operation,
    /// True after every commit, unless it is final.
    pub expression: Expression,
    /// `at: END`.
    pub is_final: bool,
}

#[derive(Default)]
pub(super) struct Workload {
    pub(super) setup: Vec<Setup>,
    pub(super) flows: Vec<Flow>,
    pub(super) invariants: Vec<Invariant>,
}

/// Compiles the operations of one schema.
pub(super) struct Compiler<'c> {
    catalog: &'c Catalog,
    claims: Vec<Claim>,
    apis: BTreeMap<Caller, Arc<Api>>,
}

/// The meaning of `as`.
struct Identity {
    caller: Caller,
    /// As [`Operation::claims`].
    claims: Option<Variables>,
}

const ADMIN: Identity = Identity { caller: Caller::Admin, claims: None };

type Written<'a> = &'a Located<'a, OperationDefinition>;

/// A valid operation, whose variables are yet to be resolved.
struct Valid<'a> {
    written: Written<'a>,
    operation: Operation,
    sent: BTreeSet<String>,
    /// As [`Step::invalidity`].
    invalidity: Option<Error>,
}

impl<'c> Compiler<'c> {
    pub(super) fn new(catalog: &'c Catalog) -> Compiler<'c> {
        Compiler { catalog, claims: Claim::all(catalog), apis: BTreeMap::new() }
    }

    /// # Errors
    /// Those of all operations.
    pub(super) fn workload<'a>(&mut self, definitions: &'a Definitions<'a>) -> Result<Workload, Errors> {
        let mut workload = Workload::default();
        let mut errors = Vec::new();
        let mut flows: Vec<(String, Vec<Written<'a>>)> = Vec::new();
        for written in &definitions.operations {
            let added = if let Some(setup) = used(written, "setup") {
                self.setup(definitions, written, setup).map(|setup| workload.setup.push(setup))
            } else if let Some(invariant) = used(written, "invariant") {
                self.invariant(definitions, written, invariant).map(|invariant| workload.invariants.push(invariant))
            } else {
                join(&mut flows, written).map_err(Errors::from)
            };
            errors.extend(added.err().into_iter().flat_map(|errors| errors.0));
        }
        if flows.is_empty() && errors.is_empty() {
            let message = "The workload has no steps: add operations, or let `vivarium sim init` write some.";
            errors.push(Error::new(&definitions.start, message));
        }
        for (name, steps) in flows {
            match self.flow(definitions, name, &steps) {
                Ok(flow) => workload.flows.push(flow),
                Err(found) => errors.extend(found.0),
            }
        }
        Errors::check(errors).map(|()| workload)
    }

    /// An operation of an admin that the simulator needs itself.
    pub(super) fn generated(&mut self, text: String) -> Result<Operation, Errors> {
        let sources = [Source { name: GENERATED.to_owned(), text }];
        let definitions = Definitions::parse(&sources)?;
        let valid = self.validate(&definitions, &definitions.operations[0], &ADMIN)?;
        valid.resolve(&mut Scope::default())
    }

    pub(super) fn api(&mut self, caller: &Caller) -> Arc<Api> {
        self.apis.entry(caller.clone()).or_insert_with(|| Arc::new(caller.api(self.catalog))).clone()
    }

    fn setup<'a>(&mut self, all: &'a Definitions<'a>, written: Written<'a>, setup: Use<'_>) -> Result<Setup, Errors> {
        let operation = self.validate(all, written, &ADMIN)?.resolve(&mut Scope::default())?;
        operation.refuse_exports()?;
        Ok(Setup { operation, times: count(Some(setup), "setup", "times")? })
    }

    fn invariant<'a>(
        &mut self,
        all: &'a Definitions<'a>,
        written: Written<'a>,
        invariant: Use<'_>,
    ) -> Result<Invariant, Errors> {
        let identity = self.identity(Some(invariant), "invariant")?;
        let mut scope = self.scope_of(&identity);
        let of_caller = scope.known.clone();
        let mut operation = self.validate(all, written, &identity)?.resolve(&mut scope)?;
        operation.refuse_exports()?;
        for (variable, node) in operation.variables.iter_mut().zip(&written.node.variables) {
            if variable.draw.is_some() || (!of_caller.contains_key(&variable.name) && variable.default.is_none()) {
                let name = &variable.name;
                let message = match name.starts_with("jwt_") && variable.draw.is_none() {
                    true => format!("The caller has no claim ${name}: name a role that has it, as in `as: \"user\"`."),
                    false => format!("An invariant draws no values: give ${name} a default instead."),
                };
                return Err(written.source.error(node.location(), message).into());
            }
            variable.draw = variable.default.clone().map(|default| super::Draw::Of(vec![default]));
        }
        let expression = Expression::condition(invariant, "expr", &operation.selected, &scope)?;
        let is_final = directive::argument(Some(invariant), "invariant", "at").as_enum().is_some_and(|at| at == "END");
        Ok(Invariant { operation, expression: expression.expect("the argument is required"), is_final })
    }

    fn flow<'a>(&mut self, all: &'a Definitions<'a>, name: String, written: &[Written<'a>]) -> Result<Flow, Errors> {
        let first = used(written[0], "step");
        let identity = self.identity(first, "step")?;
        let (mut valid, mut errors) = (Vec::new(), Vec::new());
        for each in written {
            match self.validate(all, each, &identity) {
                Ok(step) => valid.push(step),
                Err(found) => errors.extend(found.0),
            }
        }
        for later in written[1..].iter().filter_map(|each| used(each, "step")) {
            for argument in ["weight", "as"] {
                if later.given(argument).is_some_and(|given| **given != *directive::argument(first, "step", argument)) {
                    let message = format!("`{argument}` holds for a whole flow: move it to {}.", written[0].name());
                    errors.push(later.error(argument, message));
                }
            }
        }
        // The values of a flow are unknown while one of its steps is invalid.
        Errors::check(errors)?;
        let mut scope = self.scope_of(&identity);
        let mut steps = Vec::new();
        while !valid.is_empty() {
            let current = valid.remove(0);
            let exports = valid.iter().rev().flat_map(|each| {
                let reason = format!("its export by {}, a later step", each.operation.name);
                each.operation.exports.iter().map(move |export| (export.name.clone(), reason.clone()))
            });
            scope.later = exports.collect();
            steps.push(current.step(steps.len(), &mut scope, self.catalog)?);
        }
        Ok(Flow { name, weight: count(first, "step", "weight")?, caller: identity.caller, steps })
    }

    fn identity(&self, used: Option<Use<'_>>, directive: &str) -> Result<Identity, Error> {
        // An argument that is no text is reported with the other mistakes in directives.
        let (Some(text), Some(used)) = (directive::argument(used, directive, "as").as_str(), used) else {
            return Ok(ADMIN);
        };
        let refused = |message: String| used.error("as", message);
        // A role may itself have a space.
        let has_claims = text.contains('=') && Caller::named(self.catalog, text).is_err();
        let (role, words) = text.split_once(' ').filter(|_| has_claims).unwrap_or((text, ""));
        let caller = Caller::named(self.catalog, role).map_err(refused)?;
        let named = Claim::named(&self.claims, words.split_whitespace()).map_err(refused)?;
        if !named.is_empty() && matches!(caller, Caller::Admin | Caller::Public) {
            return Err(refused(format!("\"{caller}\" has no JWT, and so no claims: name another role.")));
        }
        let claims = (!named.is_empty() || caller.has_claims(self.catalog)).then_some(named);
        Ok(Identity { caller, claims })
    }

    /// The values that a flow begins with: `$me`, and one for each claim.
    fn scope_of(&self, Identity { caller, claims }: &Identity) -> Scope {
        let value = |of: &str| Known { of: of.to_owned(), ..Known::default() };
        let mut known = BTreeMap::from_iter(caller.is_user().then(|| (ME.to_owned(), value("ID"))));
        let Some(named) = claims else { return Scope { known, later: BTreeMap::new() } };
        known.extend(self.claims.iter().map(|claim| (Claim::variable(&claim.path), value(&claim.of))));
        for (path, given) in named {
            let of = match given {
                Json::Bool(_) => "Boolean",
                Json::Number(_) => "Int",
                _ => "String",
            };
            known.entry(Claim::variable(path)).or_insert_with(|| value(of)).is_list = given.is_array();
        }
        Scope { known, later: BTreeMap::new() }
    }

    fn validate<'a>(
        &mut self,
        all: &'a Definitions<'a>,
        written: Written<'a>,
        Identity { caller, claims }: &Identity,
    ) -> Result<Valid<'a>, Errors> {
        let api = self.api(caller);
        // A rule that closes a hole may take the field out of the caller's API, and the step must stay as a test.
        let ((operation, sent), invalidity) = match Operation::compile(all, written, caller, &api) {
            Err(errors) if must_be_refused(used(written, "step")) => {
                let (operation, sent) = Operation::compile(all, written, &Caller::Admin, &self.api(&Caller::Admin))?;
                if operation.has_closed_payload(&api) {
                    return Err(errors);
                }
                ((operation, sent), errors.0.into_iter().next())
            }
            compiled => (compiled?, None),
        };

        let operation = Operation { caller: caller.clone(), claims: claims.clone(), ..operation };
        Ok(Valid { written, operation, sent, invalidity })
    }
}

impl Valid<'_> {
    fn step(self, at: usize, scope: &mut Scope, catalog: &Catalog) -> Result<Step, Errors> {
        let step = used(self.written, "step");
        let webhook = used(self.written, "webhook");
        let invalidity = self.invalidity.clone();
        let operation = self.resolve(scope)?;
        if let Some(step) = step.filter(|step| must_be_refused(Some(*step)))
            && (step.given("expect").is_some() || !operation.exports.is_empty())
        {
            let message = "A step that must be rejected has no response, so it can have neither `expect` nor @export.";
            return Err(step.error("refused", message).into());
        }
        let webhook = webhook.map(|webhook| Webhook::compile(webhook, &operation, catalog)).transpose()?;
        if let Some(step) = step.filter(|step| webhook.is_some() && step.given("expect").is_some()) {
            return Err(step
                .error("expect", "A webhook has no response to test: use `refusals`, or an invariant.")
                .into());
        }
        if operation.kind == OperationKind::Subscription {
            operation.refuse_exports()?;
        }
        let sent = operation.variables.iter().filter(|variable| variable.is_sent);
        let derives_from: BTreeSet<_> =
            sent.flat_map(|variable| &scope.known[&variable.name].exports).copied().collect();
        let own = operation.exports.iter().map(|export| (export.name.clone(), "its export by this step".to_owned()));
        scope.later.extend(own);
        let condition = step.map_or(Ok(None), |step| Expression::condition(step, "if", &[], scope));
        for (export, each) in operation.exports.iter().enumerate() {
            let exports = BTreeSet::from([ExportAt { step: at, export }]);
            let known = Known { of: each.of.clone(), is_list: each.is_list, is_object: false, exports };
            scope.known.insert(each.name.clone(), known);
        }
        let expect = step.map_or(Ok(None), |step| Expression::condition(step, "expect", &operation.selected, scope));
        Errors::check([&condition, &expect].into_iter().filter_map(|each| each.as_ref().err().cloned()).collect())?;
        let retry = match directive::argument(step, "step", "retry").as_enum().map(|name| name.as_str()) {
            Some("RESEND") => Retry::Resend,
            Some("NEVER") => Retry::Never,
            _ => Retry::Key,
        };
        Ok(Step {
            operation,
            condition: condition?,
            expect: expect?,
            // No rule gets to see a request that the caller's API refuses.
            refusals: step.map_or(Ok(None), refusals)?.filter(|_| invalidity.is_none()),
            must_be_refused: must_be_refused(step),
            invalidity,
            webhook,
            retry,
            derives_from: Vec::from_iter(derives_from),
        })
    }

    /// Adds the variables to the operation and to the scope.
    fn resolve(self, scope: &mut Scope) -> Result<Operation, Errors> {
        let Valid { written, mut operation, sent, .. } = self;
        let is_annotated = written.node.directives.iter().any(|each| directive::is_ours(each));
        let exported_later = scope.later.clone();
        let declared = written.node.variables.iter().map(|each| (each.name.to_string(), "its declaration".to_owned()));
        scope.later = declared.chain(exported_later.clone()).collect();
        let mut errors = Vec::new();
        for node in &written.node.variables {
            let name = node.name.as_str();
            if !scope.known.contains_key(name) && !node.directives.has("draw") {
                let message = match exported_later.get(name) {
                    Some(reason) => Some(format!("${name} is used before {reason}.")),
                    None if name == ME && is_annotated => {
                        Some(format!("${ME} is the caller's user, and \"{}\" has none.", operation.caller))
                    }
                    None if name.starts_with("jwt_") && scope.known.contains_key("jwt_sub") => {
                        let meant = did_you_mean(name, scope.known.keys().map(String::as_str));
                        Some(format!("${name} is not a claim of \"{}\".{meant}", operation.caller))
                    }
                    None => None,
                };
                errors.extend(message.map(|message| written.source.error(node.location(), message)));
            }
            match Variable::compile(written.source, node, &operation.api.0, scope) {
                Ok(variable) => operation.variables.push(Variable { is_sent: sent.contains(name), ..variable }),
                Err(error) => {
                    errors.push(error);
                    // Expressions that read the variable have no mistake of their own.
                    let known = Known { of: node.ty.inner_named_type().to_string(), ..Known::default() };
                    scope.known.insert(name.to_owned(), known);
                }
            }
        }
        Errors::check(errors).map(|()| operation)
    }
}

fn used<'a>(written: Written<'a>, name: &str) -> Option<Use<'a>> {
    Use::find(written.source, &written.node.directives, name)
}

fn must_be_refused(step: Option<Use<'_>>) -> bool {
    directive::argument(step, "step", "refused").to_bool() == Some(true)
}

fn refusals(step: Use<'_>) -> Result<Option<Vec<String>>, Error> {
    let Some(given) = step.given("refusals").and_then(|given| given.as_list()) else { return Ok(None) };
    let names: Option<Vec<String>> = given.iter().map(|name| name.as_str().map(str::to_owned)).collect();
    names
        .map(Some)
        .ok_or_else(|| step.error("refusals", "`refusals` has texts in double quotes, as in [\"NOT_FOUND\"]."))
}

/// Adds a step to its flow.
fn join<'a>(flows: &mut Vec<(String, Vec<Written<'a>>)>, written: Written<'a>) -> Result<(), Error> {
    let flow_of = |written: Written<'a>| used(written, "step").and_then(|step| step.text("flow"));
    let name = flow_of(written).map_or_else(|| written.name(), str::to_owned);
    let Some((_, steps)) = flows.iter_mut().find(|(other, _)| *other == name) else {
        flows.push((name, vec![written]));
        return Ok(());
    };
    if flow_of(written).is_none() || flow_of(steps[0]).is_none() {
        return Err(written.error(format!("{name} is both a flow and an operation outside of it: rename one.")));
    }
    if steps.len() == STEPS_MAX {
        return Err(written.error(format!("The flow \"{name}\" has more than {STEPS_MAX} steps.")));
    }
    steps.push(written);
    Ok(())
}

fn count(used: Option<Use<'_>>, directive: &str, argument: &str) -> Result<u32, Error> {
    let number = directive::argument(used, directive, argument).to_i32().and_then(|number| u32::try_from(number).ok());
    number.filter(|number| (1..=COUNT_MAX).contains(number)).ok_or_else(|| {
        used.expect("the default is in the range").error(argument, format!("`{argument}` is from 1 to {COUNT_MAX}."))
    })
}
