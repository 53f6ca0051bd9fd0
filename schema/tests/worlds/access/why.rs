//! Each verdict of an explanation is the outcome of a real request, and the model rejects each condition that it blames.

use super::caller::session;
use super::coverage::Coverage;
use crate::model::policy::Policy;
use crate::model::record::RecordRef;
use crate::rng::Rng;
use crate::round::Round;
use crate::rule::ACCOUNT;
use crate::schema::{Object, SCHEMA};
use serde_json::Value as Json;
use vivarium_oracle::filter::{Predicate, Quantifier, Where};
use vivarium_oracle::scalar::Comparable;
use vivarium_oracle::{FieldValue, Record};
use vivarium_schema::view::{Decision, FailedCondition, RuleReport, RuleState};
use vivarium_schema::{Input, PathItem, Request, Session};
use vivarium_storage::runtime::mutation_testing::assert_killed;

/// For each caller and collection.
const RECORDS: usize = 2;

#[test]
#[ignore = "make mutants"]
fn planted_bugs_are_killed() {
    assert_killed("why-reports-the-wrong-branch", "access::oracle::callers_read_and_write_what_the_model_allows");
}

/// Explains some records for the round's caller. It changes neither the databases nor the round's random numbers.
pub(super) async fn check(round: &Round, coverage: &mut Coverage) {
    let mut rng = Rng::new(round.seed + round.operations as u64);
    let mut session = session(&round.world.policy.as_ref().unwrap().caller);
    session.diagnostics = true;

    for object in SCHEMA.collections() {
        let mut ids = Vec::from_iter(round.world.all_of(object).map(|(id, _)| id.as_str()));
        rng.shuffle(&mut ids);
        for id in ids.into_iter().take(RECORDS) {
            let explanation = round.servers[0].database.explain_record(&session, id).await.unwrap();
            let context = format!("{}\n{}", round.context(), explanation.lines.join("\n"));
            let decisions = [explanation.read, explanation.update, explanation.delete];
            assert_eq!(decisions, outcomes(round, &session, object, id).await, "{context}");
            coverage.add("decisions", decisions.len());
            coverage.add("allowed", decisions.iter().filter(|each| **each == Decision::Allowed).count());

            for (_, report) in &explanation.rules {
                check_rule(round, (object, id), report, &context, coverage);
            }
        }
    }
}

/// Those of a read, of the `where` stage of a previewed update, and of a previewed delete.
async fn outcomes(round: &Round, session: &Session, object: &Object, id: &str) -> [Decision; 3] {
    let ask = async |query: String| -> Json {
        let request = Request { query, ..Request::default() };
        serde_json::from_slice(&round.servers[0].database.execute(request.into(), session).await.body).unwrap()
    };
    let passes = |response: &Json| {
        let error = &response["errors"][0];
        let is_check = error["message"].as_str().is_some_and(|message| message.contains(": check fails at"));
        let code = error["extensions"]["code"].as_str().unwrap_or_default();
        is_check || !["FORBIDDEN", "NOT_FOUND", "GRAPHQL_VALIDATION_FAILED"].contains(&code)
    };

    let by = format!("by: {{ id: {id:?} }}");
    let name = &object.name;
    let read = ask(format!("{{ it: {}({by}) {{ id }} }}", object.root_fields().0)).await;
    let update = ask(format!("mutation @preview {{ update{name}({by}, data: {{}}) {{ __typename }} }}")).await;
    let delete = ask(format!("mutation @preview {{ delete{name}({by}) {{ __typename }} }}")).await;
    [read["data"]["it"].is_object(), passes(&update), passes(&delete)]
        .map(|is_allowed| if is_allowed { Decision::Allowed } else { Decision::Denied })
}

fn check_rule(
    round: &Round,
    (object, id): (&Object, &str),
    report: &RuleReport,
    context: &str,
    coverage: &mut Coverage,
) {
    let mut declared = round.rules.iter().filter(|rule| rule.collection == object.name && rule.field.is_none());
    let declared = declared.nth(report.number - 1).unwrap();
    let caller = round.world.policy.as_ref().unwrap().caller.clone();
    let user = caller.user.as_ref().and_then(|user| round.world.get(ACCOUNT, user));
    let policy = Policy::new(std::slice::from_ref(declared), caller, user);

    let record = round.world.record(object, id);
    let bound = policy.rules.first();
    let holds = bound.is_some_and(|rule| rule.filter.as_ref().is_none_or(|filter| filter.matches(record)));
    assert_eq!(report.state == RuleState::Holds, holds, "rule {}: {context}", report.number);
    assert_eq!(report.state == RuleState::Fails, !report.failures.is_empty(), "rule {}: {context}", report.number);

    for failure in &report.failures {
        let filter = bound.unwrap().filter.as_ref().unwrap();
        let mut blame = Blame { failure, context, is_negated: false, coverage: &mut *coverage };
        blame.follow(filter, vec![record], &failure.at);
    }
}

/// Follows the path of a failed condition through the model's rule.
struct Blame<'a> {
    failure: &'a FailedCondition,
    context: &'a str,
    is_negated: bool,
    coverage: &'a mut Coverage,
}

impl Blame<'_> {
    /// `records` are those that the path so far leads to and that fail there.
    fn follow(&mut self, filter: &Where, mut records: Vec<RecordRef<'_>>, at: &[PathItem]) {
        let [PathItem::Name(name), rest @ ..] = at else { panic!("{:?}: {}", self.failure, self.context) };
        let predicate = filter.predicates.iter().find(|each| name_of(each) == name).unwrap();
        let own = Where { predicates: vec![predicate.clone()] };
        let needed = if self.is_negated { Where { predicates: vec![Predicate::Not(Box::new(own))] } } else { own };
        records.retain(|record| !needed.matches(*record));
        assert!(!records.is_empty(), "{name} holds in {:?}: {}", self.failure, self.context);

        match (predicate, rest) {
            (Predicate::And(parts) | Predicate::Or(parts), [PathItem::Index(index), rest @ ..]) => {
                self.follow(&parts[*index], records, rest);
            }
            (Predicate::Not(inner), _) => {
                self.is_negated = !self.is_negated;
                self.follow(inner, records, rest);
            }
            (_, []) => self.compare(predicate, &records),
            (Predicate::ToOne { inner, .. }, _) => self.follow(inner, relatives(&records, name), rest),
            (Predicate::ToMany { operators, .. }, [PathItem::Name(quantifier), rest @ ..]) => {
                let inner = operators.iter().find_map(|operator| match (operator, quantifier.as_str()) {
                    (Quantifier::Some(it), "some")
                    | (Quantifier::Every(it), "every")
                    | (Quantifier::None(it), "none") => Some(it),
                    _ => None,
                });
                self.is_negated ^= quantifier == "none";
                self.follow(inner.unwrap(), relatives(&records, name), rest);
            }
            _ => panic!("{:?}: {}", self.failure, self.context),
        }
    }

    /// The blamed record is one that fails, and has the printed value.
    fn compare(&mut self, predicate: &Predicate, records: &[RecordRef<'_>]) {
        let id = self.failure.record.to_string();
        let record = records.iter().find(|record| record.id() == id);
        let record = record.unwrap_or_else(|| panic!("{id} passes {:?}: {}", self.failure, self.context));
        self.coverage.add("failed conditions", true);

        let expected = match predicate {
            Predicate::Id(_) => Json::from(id),
            Predicate::Value { field, .. } => match record.field(field) {
                FieldValue::Null => Json::Null,
                // Other types have several spellings.
                FieldValue::Scalar(it) if matches!(it.comparable, Comparable::Int(_)) && !it.json.is_string() => {
                    it.json.clone()
                }
                FieldValue::Scalar(it) if matches!(it.comparable, Comparable::Text(_)) => it.json.clone(),
                _ => return,
            },
            _ => return,
        };
        // The value of an encrypted field is not shown.
        let Some(value) = &self.failure.value else { return };
        assert_eq!(*value, Input::from_json(&mut expected.clone()), "{}", self.context);
        let text = expected.as_str().map_or_else(|| expected.to_string(), str::to_owned);
        let is_plain = text.len() < 100 && text.chars().all(|each| each.is_ascii_alphanumeric());
        assert!(!is_plain || self.failure.text.contains(&text), "{text}: {}", self.context);
        self.coverage.add("compared values", true);
    }
}

fn name_of(predicate: &Predicate) -> &str {
    match predicate {
        Predicate::And(_) => "and",
        Predicate::Or(_) => "or",
        Predicate::Not(_) => "not",
        Predicate::IsNull(_) => "isNull",
        Predicate::Id(_) => "id",
        Predicate::Value { field, .. }
        | Predicate::List { field, .. }
        | Predicate::Json { field, .. }
        | Predicate::Embedded { field, .. }
        | Predicate::ToOne { field, .. }
        | Predicate::ToMany { field, .. } => field,
    }
}

fn relatives<'a>(records: &[RecordRef<'a>], name: &str) -> Vec<RecordRef<'a>> {
    let of = |record: &RecordRef<'a>| match record.field(name) {
        FieldValue::Object(one) => vec![one],
        FieldValue::ToMany(all) => all,
        _ => Vec::new(),
    };
    records.iter().flat_map(of).collect()
}
