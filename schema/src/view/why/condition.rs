//! Finds the parts of a condition that a record fails: the first of an `and`, each branch of an `or`, and across relations.
//!
//! Invariant: it compares no values. Each part is compiled and evaluated as a rule is, and values are read only for display.

use super::{Explainer, wording};
use crate::access::{parameters, substitute};
use crate::catalog::{Collection, Field};
use crate::filter::{Filter, Route};
use crate::view::Record;
use crate::view::follow::Starts;
use crate::view::gate::Evaluation;
use crate::{GlobalId, Input, PathItem, TransactionError};
use vivarium_storage::runtime::mutant;

/// The relatives of one record that are examined.
const RELATIVES_MAX: usize = 100;
/// The failures that are listed for one rule.
const FAILURES_MAX: usize = 20;

/// A part of a rule's condition that a record fails.
#[derive(Debug)]
pub struct FailedCondition {
    /// The path of that part in the condition, whose named conditions are written out.
    pub at: Vec<PathItem>,
    /// The record that it was evaluated for.
    pub record: GlobalId,
    /// The value of the field that it tests, unless that is a relation, `@hidden` or `@encrypted`.
    pub value: Option<Input>,
    /// The line that describes it.
    pub text: String,
}

/// What a rule needs of one of its parts. A comparison with null is neither true nor false.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Demand {
    True,
    False,
    NotTrue,
    NotFalse,
}

/// A part of a condition, and the record that it is evaluated for.
#[derive(Clone)]
struct Place<'c> {
    collection: &'c Collection,
    record: Record,
    at: Vec<PathItem>,
    demand: Demand,
    /// The relations that have led to the record, as in `team (ID) > `.
    trail: String,
    /// How to name the record's id, as in `team.id`.
    id_name: String,
    /// A `@hidden` or `@encrypted` relation has led to the record.
    is_id_secret: bool,
}

/// The first records that a relation leads to.
struct Relatives<'c> {
    collection: &'c Collection,
    records: Vec<Record>,
    count: usize,
}

impl Demand {
    pub(super) fn is_positive(self) -> bool {
        matches!(self, Demand::True | Demand::NotFalse)
    }

    fn negated(self) -> Demand {
        match self {
            Demand::True => Demand::False,
            Demand::False => Demand::True,
            Demand::NotTrue => Demand::NotFalse,
            Demand::NotFalse => Demand::NotTrue,
        }
    }

    /// A condition on a relation is false unless its filter is true.
    fn of_relative(self) -> Demand {
        if self.is_positive() { Demand::True } else { Demand::NotTrue }
    }
}

impl Place<'_> {
    fn below(&self, item: PathItem) -> Self {
        let mut below = self.clone();
        below.at.push(item);
        below
    }

    fn id(&self) -> GlobalId {
        GlobalId { collection: self.collection.id, document: self.record.id }
    }
}

impl<'v> Explainer<'v> {
    /// Adds the failures of a condition that a record does not satisfy. Returns false if a limit has ended the search.
    pub(super) async fn find_failures(&mut self, collection: &Collection, condition: &Input, record: &Record) -> bool {
        let place = Place {
            collection: self.view.collection(collection.id),
            record: record.clone(),
            at: Vec::new(),
            demand: Demand::True,
            trail: String::new(),
            id_name: "id".to_owned(),
            is_id_secret: false,
        };
        let is_whole = self.visit(place, condition).await.is_ok() && self.failures.len() <= FAILURES_MAX;
        self.failures.truncate(FAILURES_MAX);
        is_whole
    }

    /// Explains a filter that does not meet its demand. Boxed, because filters nest.
    fn visit<'f>(&'f mut self, place: Place<'v>, filter: &'f Input) -> Evaluation<'f, ()> {
        Box::pin(async move {
            let members: &[(String, Input)] = if let Input::Object(members) = filter { members } else { &[] };
            let before = self.failures.len();
            for (name, operand) in members {
                let is_met = self.is_met(&place, &member(name, operand)).await?;
                if self.failures.len() > FAILURES_MAX || (is_met && !mutant("why-reports-the-wrong-branch")) {
                    continue;
                }
                self.visit_member(place.below(PathItem::Name(name.clone())), name, operand).await?;
                if place.demand.is_positive() {
                    break;
                }
            }

            if self.failures.len() == before {
                self.add(&place, None, format!("{}{}", place.trail, wording::undecided(filter)));
            }
            Ok(())
        })
    }

    async fn visit_member(&mut self, place: Place<'v>, name: &str, operand: &Input) -> Result<(), TransactionError> {
        match (name, operand, place.collection.any_field_named(name)) {
            ("not", ..) => self.visit(Place { demand: place.demand.negated(), ..place }, operand).await,
            ("and" | "or", Input::List(parts), _) => {
                let stops_at_first = (name == "and") == place.demand.is_positive();
                let before = self.failures.len();
                for (at, part) in parts.iter().enumerate() {
                    if self.failures.len() <= FAILURES_MAX && !self.is_met(&place, part).await? {
                        self.visit(place.below(PathItem::Index(at)), part).await?;
                    }
                    if stops_at_first && self.failures.len() > before {
                        break;
                    }
                }
                Ok(())
            }
            ("and" | "or", ..) => self.visit(place, operand).await,
            ("id", ..) => {
                let id = (!place.is_id_secret).then(|| place.id().to_string());
                let text = self.comparison(&place.id_name, id.clone(), operand, place.demand);
                self.add(&place, id.map(Input::String), text);
                Ok(())
            }
            (.., Some(field)) if field.is_to_many() => self.visit_list(place, field, operand).await,
            (.., Some(field)) if field.relation().is_some() => self.visit_relative(place, field, operand).await,
            (.., Some(field)) => self.visit_value(place, field, operand).await,
            (.., None) => Ok(()),
        }
    }

    async fn visit_value(&mut self, place: Place<'v>, field: &Field, operand: &Input) -> Result<(), TransactionError> {
        let subject = format!("{}{}", place.trail, field.name);
        let mut record = place.record.clone();
        if field.is_derived() {
            let derivations = self.view.derivations(place.collection.id, &[field.id])?;
            if self.view.fill_derived(&derivations, std::slice::from_mut(&mut record)).await.is_err() {
                self.add(&place, None, format!("{subject} cannot be computed"));
                return Ok(());
            }
        }

        let value = wording::shown(self.view.catalog, field, record.document().field(field.id), operand);
        let text = self.comparison(&subject, value.as_ref().map(|it| wording::value(field, it)), operand, place.demand);
        let is_unknown = value == Some(Input::Null)
            && !self
                .is_met(&Place { demand: place.demand.negated(), ..place.clone() }, &member(&field.name, operand))
                .await?;
        let is_surprising = !place.demand.is_positive() || operand.field("ne").or(operand.field("notIn")).is_some();
        let note = if is_unknown && is_surprising { wording::NULL_MATCHES_NEITHER } else { "" };
        self.add(&place, value, text + note);
        Ok(())
    }

    async fn visit_relative(
        &mut self,
        place: Place<'v>,
        field: &Field,
        operand: &Input,
    ) -> Result<(), TransactionError> {
        let subject = format!("{}{}", place.trail, field.name);
        let Relatives { collection, mut records, .. } = self.relatives(&place, field).await?;
        let Some(record) = records.pop() else {
            self.add(&place, None, format!("{subject} is null, and must refer to a record"));
            return Ok(());
        };

        let is_id_secret = wording::is_secret(field);
        let id = GlobalId { collection: collection.id, document: record.id };
        let named = if is_id_secret { subject.clone() } else { format!("{subject} ({id})") };
        let mut members = if let Input::Object(members) = operand { members.clone() } else { Vec::new() };
        members.retain(|(name, _)| name != "isNull" || collection.any_field_named(name).is_some());
        if members.is_empty() || (operand.field("isNull") == Some(&Input::Bool(true)) && place.demand.is_positive()) {
            self.add(&place, None, format!("{named} exists, and must be null"));
            return Ok(());
        }

        let relative = Place {
            collection,
            record,
            at: place.at,
            demand: place.demand.of_relative(),
            trail: format!("{named} > "),
            id_name: format!("{subject}.id"),
            is_id_secret,
        };
        self.visit(relative, &Input::Object(members)).await
    }

    async fn visit_list(&mut self, place: Place<'v>, field: &Field, operand: &Input) -> Result<(), TransactionError> {
        let relatives = self.relatives(&place, field).await?;
        let operators: &[(String, Input)] = if let Input::Object(operators) = operand { operators } else { &[] };
        if operand.field("where").is_none() {
            for (name, filter) in
                operators.iter().filter(|(name, _)| ["some", "every", "none"].contains(&name.as_str()))
            {
                if !self.is_met(&place, &member(&field.name, &member(name, filter))).await? {
                    return self.visit_quantifier(place, field, relatives, (name, filter)).await;
                }
            }
        }

        let count = Some(crate::counted(relatives.count, "record"));
        let text = self.comparison(&format!("{}{}", place.trail, field.name), count, operand, place.demand);
        self.add(&place, None, text);
        Ok(())
    }

    /// Says how many relatives there are, and explains one of them.
    async fn visit_quantifier(
        &mut self,
        place: Place<'v>,
        field: &Field,
        relatives: Relatives<'v>,
        (quantifier, filter): (&str, &Input),
    ) -> Result<(), TransactionError> {
        let Relatives { collection, records, count } = relatives;
        let of_list = if quantifier == "none" { place.demand.negated() } else { place.demand };
        let needs_one = (quantifier == "every") != of_list.is_positive();
        let demand = of_list.of_relative();

        let mut example = None;
        let sought = if needs_one { of_caller(filter) } else { Some(filter.clone()) };
        if let Some(sought) = sought {
            let met = self.meeting(collection, &records, &sought, demand).await?;
            example = met.iter().position(|is_met| *is_met == needs_one);
        }
        let is_cut = example.is_none() && count > records.len();
        let summary = wording::quantifier(count, if needs_one { Needed::One } else { Needed::All }, demand);
        let cut = if is_cut { format!(" (only the first {RELATIVES_MAX} were examined)") } else { String::new() };
        self.add(&place, None, format!("{}{}: {summary}{cut}", place.trail, field.name));

        let Some(record) = example.or(needs_one.then_some(0)).and_then(|at| records.get(at)).cloned() else {
            return Ok(());
        };
        let is_id_secret = wording::is_secret(field);
        let id = GlobalId { collection: collection.id, document: record.id };
        let trail = if is_id_secret { format!("{}: ", collection.name) } else { format!("{} {id}: ", collection.name) };
        let at = place.below(PathItem::Name(quantifier.to_owned())).at;
        let id_name = format!("{trail}id");
        self.visit(Place { collection, record, at, demand, trail, id_name, is_id_secret }, filter).await
    }

    async fn relatives(&mut self, place: &Place<'v>, field: &Field) -> Result<Relatives<'v>, TransactionError> {
        let route = Route::of_field(self.view.catalog, place.collection, field)?;
        let own = [&place.record];
        let starts = Starts { ids: std::slice::from_ref(&place.record.id), records: &own };
        let mut ends = self.view.follow_legs(&route.legs, starts).await?;
        let mut records = Vec::from_iter(ends.take_unwritten(starts).then(|| place.record.clone()));

        let ids = ends.lists.concat();
        let count = records.len() + ids.len();
        records.extend(self.view.visible(route.target, &ids[..ids.len().min(RELATIVES_MAX)]).await?);
        Ok(Relatives { collection: self.view.collection(route.target), records, count })
    }

    async fn is_met(&mut self, place: &Place<'v>, filter: &Input) -> Result<bool, TransactionError> {
        let records = std::slice::from_ref(&place.record);
        Ok(self.meeting(place.collection, records, filter, place.demand).await? == [true])
    }

    /// Whether each record meets a demand. A part that does not compile by itself is not blamed.
    async fn meeting(
        &mut self,
        collection: &Collection,
        records: &[Record],
        filter: &Input,
        demand: Demand,
    ) -> Result<Vec<bool>, TransactionError> {
        let asked =
            if matches!(demand, Demand::False | Demand::NotFalse) { member("not", filter) } else { filter.clone() };
        let source = substitute(&asked, &mut |parameter| self.policy.arguments().get(parameter).cloned().ok_or(()));
        let Some(compiled) = source.ok().and_then(|it| Filter::of_rule(self.view.catalog, collection, &it).ok()) else {
            return Ok(vec![true; records.len()]);
        };

        let mut met = Vec::with_capacity(records.len());
        // A record that is not written yet must be evaluated alone.
        for record in records {
            let holds = self.view.evaluate(&compiled, std::slice::from_ref(record)).await? == [true];
            met.push(holds == matches!(demand, Demand::True | Demand::False));
        }
        Ok(met)
    }

    fn comparison(&self, subject: &str, value: Option<String>, operand: &Input, demand: Demand) -> String {
        let requirement = wording::requirement(self.policy, operand, demand);
        match value {
            Some(value) => format!("{subject} is {value}, and {requirement}"),
            None => format!("{subject} (not shown) {requirement}"),
        }
    }

    fn add(&mut self, place: &Place<'_>, value: Option<Input>, text: String) {
        self.failures.push(FailedCondition { at: place.at.clone(), record: place.id(), value, text });
    }
}

/// How many relatives must meet a demand.
#[derive(Clone, Copy)]
pub(super) enum Needed {
    One,
    All,
}

fn member(name: &str, operand: &Input) -> Input {
    Input::Object(vec![(name.to_owned(), operand.clone())])
}

/// The members of a filter that name the caller, if it has any.
fn of_caller(filter: &Input) -> Option<Input> {
    let Input::Object(members) = filter else { return None };
    let naming = members.iter().filter(|(_, operand)| !parameters(operand).is_empty()).map(|(name, operand)| {
        match (name.as_str(), operand) {
            ("and", Input::List(parts)) => (name.clone(), Input::List(parts.iter().filter_map(of_caller).collect())),
            _ => (name.clone(), operand.clone()),
        }
    });
    Some(Vec::from_iter(naming)).filter(|naming| !naming.is_empty()).map(Input::Object)
}
