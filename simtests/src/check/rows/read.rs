//! The expected responses to reads: records, lists, pages and aggregates.

use super::expected::{Expected, ExpectedRow, Window};
use super::record::{RowRef, translate};
use super::tables::Tables;
use crate::workload::rows::aggregate::{Aggregate, Groups, functions};
use crate::workload::rows::filter::{Filter, OrderKey, target};
use crate::workload::rows::table::{Kind, Table};
use crate::workload::rows::{NestedList, Query, Walk};
use serde_json::{Map, Value, json};
use vivarium_oracle::aggregate::Column;
use vivarium_oracle::group::{Group, GroupBy, GroupKey, GroupOrder, Having};
use vivarium_oracle::operator::Operator;
use vivarium_oracle::order::{self, Direction};
use vivarium_oracle::scalar;

impl Tables {
    /// A record as answers show it.
    pub(super) fn show(&self, of: Table, name: &str) -> Value {
        let Some(row) = self.row(of, name) else { return Value::Null };
        let mut shown = Map::new();
        shown.insert("name".into(), json!(name));
        for field in of.fields() {
            let names = || self.related(of, name, field.name);
            let value = match field.kind {
                Kind::One(..) => row.reference(field.name).map_or(Value::Null, |name| json!({ "name": name })),
                Kind::Many(..) | Kind::Links(_) | Kind::Linked(..) => {
                    let nodes: Vec<Value> = names().into_iter().map(|name| json!({ "name": name })).collect();
                    json!({ "totalCount": nodes.len(), "nodes": nodes })
                }
                kind => row.field(field.name).json(kind),
            };
            shown.insert(field.name.into(), value);
        }
        if of.is_abstract() {
            let member = of.members().find(|member| self.row(*member, name).is_some());
            shown.insert("__typename".into(), json!(member.map(Table::type_name)));
        }
        if of.is_versioned() {
            shown.insert("_meta".into(), json!({ "version": format!("{:016}", row.version) }));
        }
        Value::Object(shown)
    }

    pub(super) fn list(&self, query: &Query) -> Expected {
        let mut rows = self.sorted(query.of, query.filter.as_ref(), &query.order);
        if let Some(below) = &query.below {
            rows.iter_mut().for_each(|shown| shown.node["below"] = self.below(query.of, &shown.name, below));
        }
        Expected::Page(Window {
            size: query.first as usize,
            backward: false,
            seen: false,
            total: query.counted.then_some(rows.len()),
            rows,
        })
    }

    pub(super) fn page(&self, walk: &Walk) -> Expected {
        let mut rows = self.sorted(walk.of, walk.filter.as_ref(), &walk.order);
        let total = walk.counted.then_some(rows.len());
        rows.retain(|shown| !walk.seen.contains(&shown.name));
        Expected::Page(Window {
            size: walk.size as usize,
            backward: walk.is_backward(),
            seen: !walk.seen.is_empty(),
            total,
            rows,
        })
    }

    pub(super) fn aggregate(&self, query: &Aggregate) -> Expected {
        let records = self.select(query.of, query.filter.as_ref());
        let mut answer = json!({ "aggregate": aggregate_json(query.of, &records, &query.fields) });
        let mut is_ordered = true;
        if let Some(groups) = &query.groups {
            answer["groups"] = group_by(groups).groups(&records).iter().map(|group| group_json(query, group)).collect();
            // References sort by id, which the model does not know.
            is_ordered = !groups.by.iter().any(|field| matches!(query.of.kind(field), Kind::One(..)));
        }
        Expected::Aggregates { answer, is_ordered }
    }

    /// The matching rows, in order.
    fn sorted(&self, of: Table, filter: Option<&Filter>, keys: &[OrderKey]) -> Vec<ExpectedRow> {
        let translated = |key: &OrderKey| order::OrderKey {
            path: vec![key.field.clone()],
            direction: if key.descending { Direction::Desc } else { Direction::Asc },
        };
        let sorted = order::sort(self.select(of, filter), &keys.iter().map(translated).collect::<Vec<_>>());
        let rows = sorted.into_iter().map(|(_, record)| {
            let node = self.show(of, record.name);
            let key = keys.iter().map(|key| node[&key.field].clone()).collect();
            ExpectedRow { key, name: record.name.to_owned(), node }
        });
        rows.collect()
    }

    fn below(&self, of: Table, name: &str, below: &NestedList) -> Value {
        let table = target(of, &below.field);
        let filter = translate(table, &below.filter);
        let mut found = self.targets(of, name, &below.field);
        found.retain(|record| filter.matches(*record));
        let size = below.first as usize;
        let nodes: Vec<Value> = found.iter().take(size).map(|record| json!({ "name": record.name })).collect();
        let mut shown =
            json!({ "totalCount": found.len(), "nodes": nodes, "pageInfo": { "hasNextPage": found.len() > size } });
        if let Some(fields) = &below.aggregates {
            shown["aggregate"] = aggregate_json(table, &found, fields);
        }
        shown
    }
}

fn aggregate_json(of: Table, records: &[RowRef<'_>], fields: &[String]) -> Value {
    let mut answer = json!({ "count": records.len() });
    for field in fields {
        let column = Column::read(records, field);
        answer[field] = functions(of.kind(field)).iter().map(|name| (*name, column.aggregate(name))).collect();
    }
    answer
}

fn group_by(groups: &Groups) -> GroupBy {
    GroupBy {
        by: groups.by.iter().map(|field| (field.clone(), None)).collect(),
        time_zone: None,
        having: Some(Having::Count(vec![Operator::Gte(scalar::int(groups.least as i64))])),
        order: Vec::from_iter(groups.largest_first.then_some((GroupOrder::Count, Direction::Desc))),
        first: Some(groups.first as usize),
        offset: Some(groups.offset as usize),
    }
}

fn group_json(query: &Aggregate, group: &Group<RowRef<'_>>) -> Value {
    let value = |key: &GroupKey| match query.of.kind(&key.field) {
        Kind::One(..) if !key.json.is_null() => json!({ "name": key.json }),
        _ => key.json.clone(),
    };
    let keys: Value = group.keys.iter().map(|key| (&key.field, value(key))).collect();
    json!({ "key": keys, "aggregate": aggregate_json(query.of, &group.records, &query.fields) })
}
