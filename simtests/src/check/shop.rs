//! The shop: what its functions, triggers, jobs and hooks have left is what its customers were told.

use super::Violation;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The stock of each product that is for sale, before the first order.
pub const STOCK: i64 = 1_000;
/// The products that are for sale.
pub const SKUS: [&str; 2] = ["mug", "tea"];
/// The destination of requests that have one attempt, and so need not arrive.
pub const TEXTS: &str = "texts";
/// The query whose data [`Books::check`] takes.
pub const AUDIT: &str = "{ products { nodes { sku stock } }
  orders(first: 100) { nodes { key token total calls caught payments lines(first: 10) { nodes { sku price quantity } } } }
  entries(first: 1000) { nodes { change _meta { version } } }
  runs(first: 1000) { nodes { job subject } }
  tips(first: 100) { nodes { key stage } }
  events(first: 100) { nodes { token } } }";
/// The selection of the changes that [`check_trigger`] takes.
pub const CHANGES: &str =
    "kind id changedFields before: previous { label quantity } after: line { label quantity } commit { version }";

/// What was acknowledged.
#[derive(Debug, Default)]
pub struct Books {
    /// By their keys.
    pub orders: BTreeMap<String, Order>,
    /// The tokens of the payments that the hook has accepted.
    pub paid: BTreeSet<String>,
    /// The keys of the actions that have returned.
    pub tips: BTreeSet<String>,
}

/// An order whose checkout was acknowledged.
#[derive(Clone, Debug)]
pub struct Order {
    /// The name of its user.
    pub customer: &'static str,
    /// What `tx.token` gave the attempt that committed.
    pub token: String,
    /// The version of its checkout.
    pub created: u64,
    /// The version of its cancellation.
    pub cancelled: Option<u64>,
}

/// A request that reached a destination.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Sent {
    /// The destination.
    pub to: String,
    /// The token in its body.
    pub token: String,
    /// Its idempotency key.
    pub id: String,
}

/// Whether all jobs have run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Queue {
    /// Only the schedule waits.
    Drained,
    /// The clocks have no majority, so jobs wait.
    Stuck,
}

impl Books {
    /// The keys of a customer's orders at a version, in order.
    pub fn keys_at(&self, customer: &str, version: u64) -> Vec<&str> {
        let exists = |order: &Order| order.created <= version && order.cancelled.is_none_or(|gone| version < gone);
        let own = self.orders.iter().filter(|(_, order)| order.customer == customer && exists(order));
        own.map(|(key, _)| key.as_str()).collect()
    }

    /// Judges a result of the live function.
    ///
    /// # Errors
    /// It is not the customer's orders at its version.
    pub fn check_message(&self, customer: &str, version: u64, keys: &Value) -> Result<(), Violation> {
        let right = Value::from(self.keys_at(customer, version));
        ensure(*keys == right, "live", || format!("{customer} has {right} at {version}, and was sent {keys}"))
    }

    /// Judges the data of [`AUDIT`], and all that the destinations have received.
    ///
    /// # Errors
    /// The first violation.
    pub fn check(&self, data: &Value, sent: &BTreeSet<Sent>, queue: Queue) -> Result<(), Violation> {
        self.check_orders(data)?;
        check_stock(data)?;
        let events = Vec::from_iter(nodes(&data["events"]).map(|event| text(&event["token"])));
        let is_equal = events.len() == self.paid.len() && events.iter().all(|token| self.paid.contains(*token));
        ensure(is_equal, "event", || format!("the payments {:?} have the events {events:?}", self.paid))?;
        let tokens = BTreeSet::from_iter(self.orders.values().map(|order| order.token.as_str()));
        let runs = Vec::from_iter(nodes(&data["runs"]).map(|run| (text(&run["job"]), text(&run["subject"]))));
        let (ticks, jobs): (Vec<_>, Vec<_>) = runs.into_iter().partition(|(job, _)| *job == "tick");
        check_once("job", &ticks, ticks.iter().copied().collect(), queue)?;
        check_once(
            "job",
            &jobs,
            tokens.iter().flat_map(|it| [("review", *it), ("charged", *it), ("texted", *it)]).collect(),
            queue,
        )?;
        let payments = tokens.iter().map(|token| ("payments", *token));
        let due = payments.chain(self.paid.iter().map(|token| ("mail", token.as_str()))).collect();
        // A request may arrive again, but only under the same key.
        let (texts, others): (Vec<_>, Vec<_>) =
            sent.iter().map(|it| (it.to.as_str(), it.token.as_str())).partition(|(to, _)| *to == TEXTS);
        check_once("request", &texts, tokens.iter().map(|token| (TEXTS, *token)).collect(), Queue::Stuck)?;
        check_once("request", &others, due, queue)
    }

    /// Judges the actions, by the data of [`AUDIT`] and the bodies of their requests.
    ///
    /// # Errors
    /// A request has arrived twice, a call has committed twice, or a call of an action that has returned is lost.
    pub fn check_tips(&self, data: &Value, bodies: &[String]) -> Result<(), Violation> {
        for (nth, body) in bodies.iter().enumerate() {
            ensure(!bodies[..nth].contains(body), "action-request-twice", || body.clone())?;
        }
        let mut calls = BTreeSet::new();
        for call in nodes(&data["tips"]).map(|tip| (text(&tip["key"]), text(&tip["stage"]))) {
            ensure(calls.insert(call), "action-call-twice", || format!("{call:?}"))?;
        }
        let mut due = self.tips.iter().flat_map(|key| [(key.as_str(), "begun"), (key.as_str(), "ended")]);
        due.try_for_each(|call| ensure(calls.contains(&call), "action-call-lost", || format!("{call:?}")))
    }

    fn check_orders(&self, data: &Value) -> Result<(), Violation> {
        let found = BTreeSet::from_iter(nodes(&data["orders"]).map(|order| text(&order["key"])));
        let open = self.orders.iter().filter(|(_, order)| order.cancelled.is_none());
        let open = BTreeSet::from_iter(open.map(|(key, _)| key.as_str()));
        ensure(found == open, "orders", || format!("the orders are {found:?}, not {open:?}"))?;
        for order in nodes(&data["orders"]) {
            let token = &self.orders[text(&order["key"])].token;
            let sum: i64 = nodes(&order["lines"]).map(|line| number(&line["price"]) * number(&line["quantity"])).sum();
            for (field, right) in [
                ("token", Value::from(token.as_str())),
                ("total", sum.into()),
                ("calls", 1.into()),
                ("caught", "CHECK_VIOLATION".into()),
                ("payments", u8::from(self.paid.contains(token)).into()),
            ] {
                ensure(order[field] == right, field, || format!("{field} must be {right} in {order}"))?;
            }
        }
        Ok(())
    }
}

/// Compares the trigger's log in the data of [`AUDIT`] with the change stream of the lines.
///
/// # Errors
/// The first change that only one of them has.
pub fn check_trigger(data: &Value, stream: &[Value]) -> Result<(), Violation> {
    let line = |change: &Value, version: &Value| {
        let fields = if change["kind"] == "UPDATED" { &change["changedFields"] } else { &Value::Null };
        let [before, after] =
            ["before", "after"].map(|at| format!("{} {}", change[at]["label"], change[at]["quantity"]));
        format!("{version} {} {} {fields}: {before} -> {after}", change["id"], change["kind"])
    };
    let mut logged = Vec::from_iter(nodes(&data["entries"]).map(|it| line(&it["change"], &it["_meta"]["version"])));
    for change in stream.iter().map(|change| line(change, &change["commit"]["version"])) {
        let place = logged.iter().position(|entry| *entry == change);
        logged.swap_remove(place.ok_or_else(|| violation("trigger", format!("its log lacks {change}")))?);
    }
    ensure(logged.is_empty(), "trigger", || format!("its log has {logged:?}, which no commit did"))
}

/// A violation of this checker.
pub fn violation(class: &str, detail: String) -> Violation {
    Violation::new("shop", class, detail)
}

/// # Errors
/// A violation of this class, unless `holds`.
pub fn ensure(holds: bool, class: &str, detail: impl FnOnce() -> String) -> Result<(), Violation> {
    if holds { Ok(()) } else { Err(violation(class, detail())) }
}

fn check_stock(data: &Value) -> Result<(), Violation> {
    for product in nodes(&data["products"]).filter(|product| SKUS.contains(&text(&product["sku"]))) {
        let lines = nodes(&data["orders"]).flat_map(|order| nodes(&order["lines"]));
        let sold: i64 = lines.filter(|line| line["sku"] == product["sku"]).map(|line| number(&line["quantity"])).sum();
        let adds_up = number(&product["stock"]) + sold == STOCK;
        ensure(adds_up, "stock", || format!("{product} and {sold} that are ordered do not make {STOCK}"))?;
    }
    Ok(())
}

/// Each of `due` has happened once, or not yet if the queue is stuck, and nothing else has.
fn check_once<'a>(
    kind: &str,
    happened: &[(&'a str, &'a str)],
    mut due: BTreeSet<(&'a str, &'a str)>,
    queue: Queue,
) -> Result<(), Violation> {
    for (nth, one) in happened.iter().enumerate() {
        ensure(!happened[..nth].contains(one), &format!("{kind}-twice"), || format!("{one:?}"))?;
        ensure(due.remove(one), &format!("{kind}-uncommitted"), || format!("no commit has asked for {one:?}"))?;
    }
    ensure(due.is_empty() || queue == Queue::Stuck, &format!("{kind}-lost"), || format!("{due:?}"))
}

fn nodes(connection: &Value) -> impl Iterator<Item = &Value> {
    connection["nodes"].as_array().expect("the audit selects nodes").iter()
}

fn text(value: &Value) -> &str {
    value.as_str().expect("the field is a required text")
}

fn number(value: &Value) -> i64 {
    value.as_i64().expect("the field is a required number")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_due_happens_once_and_nothing_else_does() {
        let (one, other) = (("mail", "a"), ("mail", "b"));
        let class = |happened: &[_], queue| check_once("job", happened, [one].into(), queue).map_err(|it| it.class);
        assert_eq!(class(&[one], Queue::Drained).and(class(&[], Queue::Stuck)), Ok(()));
        assert_eq!(class(&[], Queue::Drained).unwrap_err(), "job-lost");
        assert_eq!(class(&[one, one], Queue::Stuck).unwrap_err(), "job-twice");
        assert_eq!(class(&[one, other], Queue::Stuck).unwrap_err(), "job-uncommitted");
    }
}
