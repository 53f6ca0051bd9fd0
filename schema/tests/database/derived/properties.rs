//! Drawn queries over drawn graphs get the oracle's answers, and their streams report each record that enters or leaves.
//! A guest's answers are also an admin's, once the records that the guest cannot see are deleted.

use super::model::{Caller, Model, Row, key, testing, way};
use super::{FOLDERS, MARKER, stream};
use crate::fixtures::rng::Rng;
use crate::live::fixture::*;
use std::collections::BTreeSet;
use vivarium_oracle::derived::{Statistic, Way};
use vivarium_oracle::filter::{Predicate, Quantifier, Where};
use vivarium_oracle::group::{GroupBy, Having};
use vivarium_oracle::operator::Operator;
use vivarium_oracle::order::{self, Direction};
use vivarium_oracle::{Record, scalar};
use vivarium_storage::runtime::mutation_testing::law_seeds;

const QUESTIONS: u64 = 24;
const CHANGES: usize = 8;

const NUMBERS: [&str; 6] = ["rank", "total", "deepTotal", "biggest", "farCount", "surplus"];
const FOLDER_LISTS: [&str; 7] = ["children", "links", "ancestors", "subtree", "neighbours", "suggested", "twoLinks"];
const NOTE_LISTS: [&str; 3] = ["notes", "bigNotes", "deepNotes"];
const SINGLES: [&str; 4] = ["parent", "topNote", "firstLink", "exit"];
const REACHES: [&str; 3] = ["ancestors", "subtree", "suggested"];

/// The fields that keep the order of a relation.
const ORDERS: &str =
    "{ folders(orderBy: { name: ASC }) { nodes { highAncestor { name } path trail linkParents { nodes { name } } } } }";

/// A part of a request, and what the oracle makes of it.
type Drawn<T> = (String, T);
type Test = Box<dyn Fn(Row<'_>) -> bool>;
type Sort = Box<dyn Fn(&mut Vec<Row<'_>>)>;
/// Gives the leaves of the response.
type Selection = Box<dyn Fn(Row<'_>) -> Vec<String>>;

struct Question {
    filter: Drawn<Test>,
    order: Drawn<Sort>,
    selection: Drawn<Selection>,
}

#[tokio::test]
async fn answers_are_those_of_the_oracle_and_of_a_copy_without_the_hidden_records() {
    for seed in law_seeds(1, QUESTIONS) {
        let rng = &mut Rng::new(seed);
        let host = Host::open(FOLDERS).await;
        let db = &host.main;
        let (admin, guest) = (&Session::admin(), &role("guest"));
        let (mut model, fields) = Model::draw(rng);
        values(&ask(db, admin, &format!("mutation {{ {fields} }}")).await);
        let questions = Vec::from_iter((0..QUESTIONS).map(|_| Question::draw(rng)));
        let streamed = Vec::from_iter(questions.iter().zip([Caller::Admin, Caller::Guest].repeat(4)));
        let start = write(db, &model.draw_change(rng)).await;
        let mut members = Vec::from_iter(streamed.iter().map(|(it, caller)| it.members(&model, *caller)));
        for _ in 0..CHANGES {
            write(db, &model.draw_change(rng)).await;
        }
        let end = create(db, "Folder", MARKER, "").await;
        for ((question, caller), members) in streamed.iter().zip(&mut members) {
            let session = if *caller == Caller::Admin { admin } else { guest };
            question.follow(db, session, (start, end), members).await;
            let context = format!("seed {seed}, {caller:?}: {}", question.filter.0);
            assert!(members.remove(MARKER), "{context}");
            assert_eq!(*members, question.members(&model, *caller), "{context}");
        }
        delete(db, "Folder", MARKER).await;

        for (caller, session) in [(Caller::Admin, admin), (Caller::Guest, guest)] {
            assert_eq!(values(&ask(db, session, ORDERS).await), orders(&model, caller), "seed {seed}, {caller:?}");
            for relation in ["links", "notes", "bigNotes", "suggested", "exit"] {
                let groups = format!("groups(by: [{{ {relation}: true }}, {{ rank: true }}], first: 1000)");
                let query = format!(
                    "{{ folders {{ {groups} {{ key {{ {relation} {{ name }} rank }} aggregate {{ count }} }} }} }}"
                );
                let answer = values(&ask(db, session, &query).await);
                let mut found =
                    Vec::from_iter(Vec::from_iter(answer.split_whitespace()).chunks(3).map(|it| it.join(" ")));
                found.sort();
                assert_eq!(found, groups_by(relation, &model, caller), "seed {seed}, {caller:?}: {query}");
            }
        }
        let mut answers = Vec::new();
        for question in &questions {
            let query = question.query();
            for (caller, session) in [(Caller::Admin, admin), (Caller::Guest, guest)] {
                let answer = ask(db, session, &query).await;
                assert_eq!(values(&answer), question.answer(&model, caller), "seed {seed}, {caller:?}: {query}");
                answers.extend((caller == Caller::Guest).then(|| values(&answer)));
            }
        }
        for collection in ["Notes", "Folders"] {
            write(db, &format!("delete{collection}(where: {{ secret: {{ eq: true }} }})")).await;
        }
        for (question, of_guest) in questions.iter().zip(answers) {
            let query = question.query();
            assert_eq!(values(&ask(db, admin, &query).await), of_guest, "seed {seed}, on the copy: {query}");
        }
        host.node().close().await.unwrap();
    }
}

/// The oracle's answer to [`ORDERS`].
fn orders(model: &Model, caller: Caller) -> String {
    let names = |rows: Vec<Row<'_>>| Vec::from_iter(rows.iter().map(|row| row.id().to_owned()));
    let mut leaves = Vec::new();
    for row in model.folders(caller) {
        let ancestors = way("ancestors").follow(row);
        let high = ancestors.iter().find(|it| it.number("rank").is_some_and(|rank| rank >= 5));
        leaves.push(high.map_or("null", Record::id).to_owned());
        leaves.push(names(ancestors).join("/"));
        let of_parent = Way::path("parent").follow(row).pop();
        leaves.push(names(of_parent.map(link_parents).unwrap_or_default()).join("/"));
        leaves.extend(names(link_parents(row)));
    }
    leaves.join(" ")
}

/// The parents of a folder's links, in the order of those links.
fn link_parents(row: Row<'_>) -> Vec<Row<'_>> {
    let links =
        order::sort(Way::path("links").follow(row), &[key("rank", Direction::Desc), key("name", Direction::Asc)]);
    let mut parents = Vec::from_iter(links.into_iter().flat_map(|(_, link)| Way::path("parent").follow(link)));
    let mut met = BTreeSet::new();
    parents.retain(|parent| met.insert(parent.id().to_owned()));
    parents
}

/// The keys and the count of each group of folders by a relation and their rank, sorted as texts.
fn groups_by(relation: &str, model: &Model, caller: Caller) -> Vec<String> {
    let by = vec![(relation.to_owned(), None), ("rank".to_owned(), None)];
    let group_by = GroupBy { by, time_zone: None, having: None, order: Vec::new(), first: Some(1_000), offset: None };
    let mut shown = Vec::new();
    for group in group_by.groups(&model.folders(caller)) {
        let name = group.keys[0].json.as_str().unwrap_or("null");
        shown.push(format!("{name} {} {}", group.keys[1].json, group.records.len()));
    }
    shown.sort();
    shown
}

impl Question {
    fn draw(rng: &mut Rng) -> Question {
        Question { filter: filter(rng), order: order(rng), selection: selection(rng) }
    }

    fn query(&self) -> String {
        let arguments = format!("where: {{ {} }}, orderBy: [{{ {} }}, {{ name: ASC }}]", self.filter.0, self.order.0);
        format!("{{ folders({arguments}) {{ nodes {{ name {} }} }} }}", self.selection.0)
    }

    fn answer(&self, model: &Model, caller: Caller) -> String {
        let mut rows = model.folders(caller);
        rows.retain(|row| self.filter.1(*row));
        self.order.1(&mut rows);
        let leaves = |row: Row<'_>| [vec![row.id().to_owned()], self.selection.1(row)].concat();
        Vec::from_iter(rows.into_iter().flat_map(leaves)).join(" ")
    }

    fn members(&self, model: &Model, caller: Caller) -> BTreeSet<String> {
        model.folders(caller).into_iter().filter(|row| self.filter.1(*row)).map(|row| row.id().to_owned()).collect()
    }

    /// Applies the changes between two versions to the names of the folders that pass the filter.
    async fn follow(
        &self,
        db: &Database,
        session: &Session,
        (start, end): (Version, Version),
        names: &mut BTreeSet<String>,
    ) {
        let all = values(&ask(db, &Session::admin(), "{ folders { nodes { id name } } }").await);
        let all = Vec::from_iter(all.split(' '));
        let field = stream(&self.filter.0, "kind id");
        let changes = replay(db, session, &field, start, end).await.join(" ");
        for change in Vec::from_iter(changes.split_whitespace()).chunks(2) {
            let name = all.chunks(2).find(|folder| folder[0] == change[1]).unwrap()[1];
            let is_expected = match change[0] {
                "CREATED" | "ENTERED" => names.insert(name.to_owned()),
                "DELETED" | "LEFT" => names.remove(name),
                _ => names.contains(name),
            };
            assert!(is_expected, "{} {name} in {field}", change[0]);
        }
    }
}

/// An Int field of the records that a relation leads to.
fn number_of(relation: &str, rng: &mut Rng) -> &'static str {
    if NOTE_LISTS.contains(&relation) || relation == "topNote" { "size" } else { rng.pick::<&str>(&NUMBERS) }
}

fn list(rng: &mut Rng) -> &'static str {
    if rng.percent(40) { rng.pick::<&str>(&NOTE_LISTS) } else { rng.pick::<&str>(&FOLDER_LISTS) }
}

fn operator(below: usize, rng: &mut Rng) -> Drawn<Operator> {
    let number = rng.below(below) as i64;
    match rng.below(3) {
        0 => (format!("{{ lte: {number} }}"), Operator::Lte(scalar::int(number))),
        1 => (format!("{{ ne: {number} }}"), Operator::Ne(scalar::int(number))),
        _ => (format!("{{ gte: {number} }}"), Operator::Gte(scalar::int(number))),
    }
}

fn comparison(field: &str, rng: &mut Rng) -> Drawn<Where> {
    let (text, operator) = operator(9, rng);
    (format!("{field}: {text}"), testing(field, operator))
}

/// The way of a list, with or without the member `where`.
fn narrowed(relation: &str, rng: &mut Rng) -> Drawn<Way> {
    if rng.percent(50) {
        return (String::new(), Way::path(relation));
    }
    let (text, filter) = comparison(number_of(relation, rng), rng);
    (format!("where: {{ {text} }}"), Way::Keep(Box::new(Way::path(relation)), filter))
}

fn filter(rng: &mut Rng) -> Drawn<Test> {
    let (text, filter) = match rng.below(6) {
        0 => comparison(rng.pick::<&str>(&NUMBERS), rng),
        1 => {
            let field = *rng.pick(&SINGLES);
            let (text, inner) = comparison(number_of(field, rng), rng);
            let predicates = vec![Predicate::ToOne { field: field.to_owned(), inner }];
            (format!("{field}: {{ {text} }}"), Where { predicates })
        }
        _ => return list_filter(rng),
    };
    if rng.percent(30) {
        let negated = Where { predicates: vec![Predicate::Not(Box::new(filter))] };
        return (format!("not: {{ {text} }}"), Box::new(move |row| negated.matches(row)));
    }
    (text, Box::new(move |row| filter.matches(row)))
}

fn list_filter(rng: &mut Rng) -> Drawn<Test> {
    let relation = list(rng);
    let (narrowing, way) = narrowed(relation, rng);
    let field = number_of(relation, rng);
    let (text, inner) = comparison(field, rng);
    let (member, quantifier, having) = match rng.below(6) {
        0 => (format!("some: {{ {text} }}"), Some(Quantifier::Some(inner)), None),
        1 => (format!("every: {{ {text} }}"), Some(Quantifier::Every(inner)), None),
        2 => (format!("none: {{ {text} }}"), Some(Quantifier::None(inner)), None),
        3 => {
            let (text, operator) = operator(3, rng);
            (format!("count: {text}"), Some(Quantifier::Count(vec![operator])), None)
        }
        _ => {
            let function = *rng.pick(&["sum", "min", "max"]);
            let (text, operator) = operator(12, rng);
            let having = Having::Field { field: field.to_owned(), function, operators: vec![operator] };
            (format!("having: {{ {field}: {{ {function}: {text} }} }}"), None, Some(having))
        }
    };
    let test = move |row: Row<'_>| way.satisfies(row, quantifier.as_slice(), having.as_ref());
    (format!("{relation}: {{ {narrowing} {member} }}"), Box::new(test))
}

fn order(rng: &mut Rng) -> Drawn<Sort> {
    let direction = *rng.pick(&Direction::ALL);
    let path = match rng.below(6) {
        0 => rng.pick(&NUMBERS).to_string(),
        1 => format!("{}.count", list(rng)),
        2 => {
            let relation = *rng.pick(&SINGLES);
            format!("{relation}.{}", number_of(relation, rng))
        }
        _ => return order_by_statistic(direction, rng),
    };
    let text = match path.split_once('.') {
        Some((relation, field)) => format!("{relation}: {{ {field}: {} }}", direction.name()),
        None => format!("{path}: {}", direction.name()),
    };
    let keys = [key(&path, direction), key("name", Direction::Asc)];
    (text, Box::new(move |rows| *rows = order::sort(rows.clone(), &keys).into_iter().map(|(_, row)| row).collect()))
}

fn order_by_statistic(direction: Direction, rng: &mut Rng) -> Drawn<Sort> {
    let relation = list(rng);
    let (narrowing, way) = narrowed(relation, rng);
    let field = number_of(relation, rng);
    let (suffix, function) = *rng.pick(&[("Sum", "sum"), ("Avg", "avg"), ("Min", "min"), ("Max", "max")]);
    let (name, statistic) = if rng.percent(20) {
        ("count".to_owned(), Statistic::Count)
    } else {
        (format!("{field}{suffix}"), Statistic::Of(function, field.to_owned()))
    };
    let text = format!("{relation}Aggregate: {{ {narrowing} {name}: {} }}", direction.name());
    (text, Box::new(move |rows| way.sort(rows, &statistic, direction)))
}

fn selection(rng: &mut Rng) -> Drawn<Selection> {
    let (number, single, many) = (*rng.pick(&NUMBERS), *rng.pick(&SINGLES), list(rng));
    let reach = *rng.pick(&REACHES);
    let text = format!(
        "{number} {single} {{ name }} many: {many}(orderBy: {{ name: ASC }}) {{ totalCount nodes {{ name }} }}
        {reach}(orderBy: {{ name: ASC }}) {{ edges {{ node {{ name }} depth }} }}"
    );
    let leaves = move |row: Row<'_>| {
        let names = |relation| BTreeSet::from_iter(Way::path(relation).follow(row).iter().map(|it| it.id().to_owned()));
        let mut leaves = vec![serde_json::json!(row.number(number)).to_string()];
        leaves.push(names(single).pop_first().unwrap_or("null".to_owned()));
        leaves.push(names(many).len().to_string());
        leaves.extend(names(many));
        let depths = way(reach).depths(row);
        leaves.extend(BTreeSet::from_iter(depths.iter().map(|(depth, it)| format!("{} {depth}", it.id()))));
        leaves
    };
    (text, Box::new(leaves))
}
