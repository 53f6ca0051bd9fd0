//! EXPLAIN: a bound plan as a tree of steps, with estimated and actual rows.

use super::aggregate::AggregateNode;
use super::bound::Bound;
use super::change::{ChangeField, ChangePlan};
use super::kv::BoundKv;
use super::plan_node::{Estimate, PlanNode};
use super::tree::*;
use crate::catalog::{Catalog, Collection, FieldKind, RANDOM_KEY};
use crate::counted;
use crate::kv::{Change, Operation};
use crate::query::order::{OrderLeaf, OrderStep};
use crate::query::planner::access_path::{Access, AccessPath, Element, ElementBound, SemiJoinRelation};
use crate::query::planner::alternatives::Cutoff;
use crate::query::planner::index_advice::suggestion;
use crate::query::read::analysis::Analysis;
use crate::query::{Order, Outputs, SelectPlan, Window};
use crate::record_key::RecordKey;
use std::fmt::{self, Display, Formatter};
use vivarium_storage::Value;
use vivarium_storage::key::Direction;

/// A bound plan with the catalog that supplies its names.
pub(crate) struct Explainer<'a> {
    pub(crate) plan: &'a Plan,
    pub(crate) bound: &'a Bound,
    pub(crate) catalog: &'a Catalog,
}

/// Explains selects, whatever front end has built them.
pub(crate) struct SelectExplainer<'a> {
    pub(crate) catalog: &'a Catalog,
    pub(crate) analysis: Option<&'a Analysis>,
}

impl Display for Explainer<'_> {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        self.tree().lines(out, 0)?;
        for warning in &self.bound.warnings {
            writeln!(out, "warning: {warning}")?;
        }
        Ok(())
    }
}

impl Explainer<'_> {
    /// The whole plan.
    pub(crate) fn tree(&self) -> PlanNode {
        let (op, name) = if self.plan.mutation {
            ("Mutation", "mutation")
        } else if self.plan.subscription {
            ("Subscription", "subscription")
        } else {
            ("Query", "query")
        };
        let children = self.plan.roots.iter().filter_map(|root| self.root(root)).collect();
        PlanNode { children, ..PlanNode::new(op, format!("{name} cost={}", self.bound.cost)) }
    }

    fn root(&self, root: &Selected<Root>) -> Option<PlanNode> {
        let key = &root.key;
        Some(match &root.kind {
            Root::Typename(_) => return None,
            Root::Introspection => PlanNode::new("Introspection", format!("{key}: introspection")),
            Root::Get { slot, record } => {
                let name = &self.collection(record.collection).name;
                let how = match self.bound.key(*slot) {
                    RecordKey::Id(_) => "by id, rows=1",
                    RecordKey::Unique(_) | RecordKey::Login(_) => "by unique key, rows=1",
                    RecordKey::NoMatch => "nothing, rows=0",
                };
                self.record("Get", format!("{key}: {name} {how}"), record)
            }
            Root::List(connection) => self.connection(key, connection),
            Root::AbstractType(abstract_type) => self.abstract_type(key, abstract_type),
            Root::Node { variants, .. } | Root::Nodes { variants, .. } => {
                let children = variants.iter().flat_map(|variant| self.below(variant)).collect();
                PlanNode { children, ..PlanNode::new("Get", format!("{key}: records by id")) }
            }
            Root::Write(write) => self.write(key, write),
            Root::Changes(plan) => {
                let filter = if self.bound.changes(plan.slot).filter.is_some() { " then filter" } else { "" };
                let name = &self.collection(plan.collection).name;
                self.changes("Changes", format!("{key}: changes of {name} in commit order{filter}"), plan)
            }
            Root::History(plan) => {
                let (name, first) = (&self.collection(plan.collection).name, self.bound.history(plan.slot).first);
                self.changes("History", format!("{key}: versions of one {name} first {first}"), plan)
            }
            Root::Kv(plan) => key_value(key, self.bound.kv(plan.slot)),
            Root::Function(plan) => {
                let kind = if plan.is_action { "action" } else { "function" };
                let detail = format!("{key}: {kind} {}, whose operations are planned as it runs", plan.name);
                PlanNode { children: self.below(&plan.result), ..PlanNode::new("Function", detail) }
            }
        })
    }

    fn changes(&self, op: &'static str, detail: String, plan: &ChangePlan) -> PlanNode {
        let state = |field: &Selected<ChangeField>| {
            let (when, record) = match &field.kind {
                ChangeField::Record(record) => ("after", record),
                ChangeField::Previous(record) => ("before", record),
                _ => return None,
            };
            Some(self.record("Get", format!("{}: {when} each commit", field.key), record))
        };
        PlanNode { children: plan.fields.iter().filter_map(state).collect(), ..PlanNode::new(op, detail) }
    }

    fn write(&self, key: &str, write: &WritePlan) -> PlanNode {
        let action = match write.action {
            Action::Create => "create",
            Action::CreateMany => "create many",
            Action::Update => "update",
            Action::UpdateMany => "update many",
            Action::Upsert => "upsert",
            Action::Delete => "delete",
            Action::DeleteMany => "delete many",
            Action::Restore => "restore",
            Action::Erase => "erase",
        };
        let detail = format!("{key}: {action} {}", self.collection(write.collection).name);
        let mut node = PlanNode::new("Write", detail);
        node.children.extend(write.bulk_targets.map(|slot| self.bulk_targets(slot)));
        for field in &write.payload {
            match &field.kind {
                PayloadField::Record(record) | PayloadField::Records(record) => {
                    node.children.extend(self.below(record));
                }
                PayloadField::Edge { views, .. } => {
                    node.children.extend(views.iter().flat_map(|view| self.below(view)));
                }
                PayloadField::Query(roots) => node.children.extend(roots.iter().filter_map(|root| self.root(root))),
                _ => {}
            }
        }
        node
    }

    /// A step that reads records as `detail` describes, with its nested reads.
    fn record(&self, op: &'static str, detail: String, record: &RecordPlan) -> PlanNode {
        let actual = self.bound.analysis.as_ref().and_then(|analysis| analysis.of(record));
        PlanNode { actual, children: self.below(record), ..PlanNode::new(op, detail) }
    }

    fn below(&self, record: &RecordPlan) -> Vec<PlanNode> {
        let mut nodes = Vec::new();
        self.fields(&record.fields, &record.children, &mut nodes);
        nodes
    }

    fn fields(&self, fields: &[Selected<RecordField>], children: &[ChildPlan], nodes: &mut Vec<PlanNode>) {
        for field in fields {
            let child = match &field.kind {
                RecordField::ToOne { child, .. }
                | RecordField::OneToOne { child, .. }
                | RecordField::First { child, .. }
                | RecordField::Derived { child, .. }
                | RecordField::Connection { child } => &children[*child],
                RecordField::Embedded { fields, .. } | RecordField::Elements { fields, .. } => {
                    self.fields(fields, children, nodes);
                    continue;
                }
                _ => continue,
            };
            let key = &field.key;
            let name = |record: &RecordPlan| &self.collection(record.collection).name;
            nodes.push(match child {
                ChildPlan::Reference { record, .. } => {
                    self.record("References", format!("{key}: {} by reference", name(record)), record)
                }
                ChildPlan::OneToOne { record, .. } => {
                    self.record("References", format!("{key}: {} by unique index", name(record)), record)
                }
                ChildPlan::Connection(connection) => self.connection(key, connection),
                ChildPlan::Merged(merged, _) => self.abstract_type(key, merged),
                ChildPlan::Derived(derivation) => {
                    let targets = Vec::from_iter(
                        derivation.folds.iter().map(|it| self.collection(it.route.target).name.as_str()),
                    );
                    let actual = self.bound.analysis.as_ref().and_then(|analysis| analysis.of(&**derivation));
                    PlanNode {
                        actual,
                        ..PlanNode::new("Computed", format!("{key}: computed from {}", targets.join(" and ")))
                    }
                }
            });
        }
    }

    fn connection(&self, key: &str, connection: &ConnectionPlan) -> PlanNode {
        let list = self.bound.list(connection.slot);
        let collection = self.collection(connection.collection);
        let detail = format!("{key}: {} {}", collection.name, self.window(connection.slot, list));
        let mut node = PlanNode::new("Connection", detail);
        node.actual = self.bound.analysis.as_ref().and_then(|analysis| analysis.of(connection));
        // A connection that only aggregates reads no page.
        if connection.outputs != Outputs::default() {
            self.selects().list(list, &mut node.children);
        }
        node.children.extend(connection.views.iter().flat_map(|view| self.below(view)));
        node.children.extend(connection.aggregates.iter().map(|aggregate| self.aggregate(aggregate)));
        node
    }

    fn aggregate(&self, aggregate: &AggregateNode) -> PlanNode {
        let bound = self.bound.aggregate(aggregate.slot);
        let collection = self.collection(bound.access_path.collection);
        let name = |id| collection.any_field(id).map_or("", |field| field.name.as_str());
        let (op, mut text) = match &bound.groups {
            None => ("Aggregate", "aggregate".to_owned()),
            Some(groups) => {
                let keys: Vec<&str> = bound.keys.iter().map(|key| name(key.field)).collect();
                let amount = self.amount(aggregate.slot, "first", groups.first);
                let text = format!("groups by {} {amount} offset {}", keys.join(", "), groups.offset);
                ("Groups", text)
            }
        };
        if bound.columns.is_some() {
            text.push_str(" from entries alone");
        } else if !bound.ends.is_empty() {
            text.push_str(" from the first record of each:");
        }
        let mut node = PlanNode::new(op, text);
        node.actual = self.bound.analysis.as_ref().and_then(|analysis| analysis.of(aggregate));
        if bound.ends.is_empty() {
            self.selects().access_path(&bound.access_path, None, &mut node.children);
        }
        bound.ends.iter().for_each(|end| self.selects().list(end, &mut node.children));
        node.children.extend(aggregate.relations.iter().flat_map(|relation| self.below(&relation.record)));
        for ((nodes, record), slot) in bound.nodes().iter().zip(&aggregate.nodes).zip(&aggregate.nodes_slots) {
            let order = self.selects().order(collection, &nodes.order);
            let amount = self.amount(*slot, "first", nodes.first);
            node.children.push(self.record("Sort", format!("{amount} of each group by {order}"), record));
        }
        node
    }

    fn abstract_type(&self, key: &str, abstract_type: &AbstractTypePlan) -> PlanNode {
        let bound = self.bound.abstract_type(abstract_type.slot);
        let names: Vec<&str> = abstract_type.members.iter().map(|id| self.collection(*id).name.as_str()).collect();
        let detail = format!("{key}: {} merged, {}", names.join(" and "), self.size(abstract_type.slot, &bound.window));
        let mut node = PlanNode::new("Family", detail);
        node.actual = self.bound.analysis.as_ref().and_then(|analysis| analysis.of(abstract_type));
        bound
            .lists
            .iter()
            .filter(|list| list.search.as_ref().is_none_or(|plan| !plan.search.fields.is_empty()))
            .for_each(|list| self.selects().list(list, &mut node.children));
        node.children.extend(abstract_type.views.iter().flatten().flat_map(|view| self.below(view)));
        node
    }

    /// The targets of a bulk write.
    fn bulk_targets(&self, slot: usize) -> PlanNode {
        let list = self.bound.list(slot);
        let name = &self.collection(list.access_path.collection).name;
        let mut node = PlanNode::new("Connection", format!("at most {} {name}", list.window.count));
        self.selects().paths(list, None, &mut node.children);
        node
    }

    fn size(&self, slot: usize, window: &Window) -> String {
        self.amount(slot, if window.backward { "last" } else { "first" }, window.count)
    }

    /// The number of items that the list in a slot takes from one end.
    fn amount(&self, slot: usize, end: &str, count: usize) -> String {
        match self.bound.unsized_list(slot) {
            Some(list) if count > list.items_max => "all".to_owned(),
            _ => format!("{end} {count}"),
        }
    }

    fn window(&self, slot: usize, list: &SelectPlan) -> String {
        let window = &list.window;
        let mut text = self.size(slot, window);
        if window.offset > 0 {
            text.push_str(&format!(" offset {}", window.offset));
        }
        if window.after.is_some() {
            text.push_str(" after a cursor");
        }
        if window.before.is_some() {
            text.push_str(" before a cursor");
        }
        text
    }

    fn selects(&self) -> SelectExplainer<'_> {
        SelectExplainer { catalog: self.catalog, analysis: self.bound.analysis.as_ref() }
    }

    fn collection(&self, id: vivarium_storage::CollectionId) -> &Collection {
        self.catalog.collection(id).expect("a plan is used with its own catalog")
    }
}

impl SelectExplainer<'_> {
    /// The steps of a select, one on each line, followed by the warning of a full scan.
    pub(crate) fn lines(&self, select: &SelectPlan) -> Vec<String> {
        let mut nodes = Vec::new();
        self.list(select, &mut nodes);
        let text: String = nodes.iter().map(|node| fmt::from_fn(|out| node.lines(out, 0)).to_string()).collect();
        let warnings = nodes.iter().filter_map(|node| Some(format!("warning: {}", node.warning.as_ref()?)));
        text.lines().map(str::to_owned).chain(warnings).collect()
    }

    /// How a list is read, and sorted.
    fn list(&self, list: &SelectPlan, nodes: &mut Vec<PlanNode>) {
        if let Some(circles) = &list.circles {
            self.access_path(&circles.access_path, None, nodes);
            let mut otherwise = PlanNode::new("Otherwise", "if no circle holds the page:".to_owned());
            self.paths(list, Some(&list.order), &mut otherwise.children);
            nodes.push(otherwise);
        } else {
            self.paths(list, Some(&list.order), nodes);
        }
        if let Some(plan) = &list.search {
            let fields = Vec::from_iter(plan.search.fields.iter().map(|field| field.name.as_str())).join(", ");
            let (words, source) =
                (counted(plan.search.terms(), "word"), if plan.is_indexed { "entries" } else { "records" });
            nodes.push(PlanNode::new("Search", format!("search for {words} in {fields}, scored from {source}")));
        }
        if let Some(nearest) = list.nearest() {
            let mut fusion = PlanNode::new("Fuse", format!("fuse with the nearest {}:", nearest.window.count));
            self.list(nearest, &mut fusion.children);
            nodes.push(fusion);
        }
        if !list.access_path.ordered {
            let order = self.order(self.collection(list.access_path.collection), &list.order);
            nodes.push(PlanNode::new("Sort", format!("sort by {order}")));
        }
    }

    /// The access path of a list, and below each path the one that takes over from it.
    fn paths(&self, list: &SelectPlan, order: Option<&Order>, nodes: &mut Vec<PlanNode>) {
        let otherwise = |when: String, path: &AccessPath, later: Option<PlanNode>| {
            let mut node = PlanNode::new("Otherwise", when);
            self.access_path(path, order, &mut node.children);
            node.children.extend(later);
            // No scan warning: such a path runs only when many records match, so it stops early.
            node.children.iter_mut().for_each(|child| child.warning = None);
            node
        };
        let in_order = |index: &AccessPath| otherwise("in order, where there are many, by:".to_owned(), index, None);
        let mut later = list.order_index.as_deref().map(in_order);
        for alternative in list.expected_alternatives().iter().rev() {
            let when = match alternative.cutoff {
                Cutoff::FewMatches { .. } => "where few match, instead:".to_owned(),
                cutoff => format!("beyond {} entries instead:", cutoff.most()),
            };
            later = Some(otherwise(when, &alternative.path, later));
        }
        self.access_path(&list.access_path, order, nodes);
        nodes.extend(later);
    }

    /// An access path with its parts.
    fn access_path(&self, access_path: &AccessPath, order: Option<&Order>, nodes: &mut Vec<PlanNode>) {
        let collection = self.collection(access_path.collection);
        let (op, mut text) = self.access(access_path);
        let mut node = PlanNode::new(op, String::new());
        if let Access::Index { index, .. } = &access_path.access {
            node.index = collection.index(*index).map(|index| index.name.clone());
        }
        let reverse = match &access_path.access {
            Access::Index { reverse, .. } | Access::Links { reverse, .. } | Access::Documents { reverse } => *reverse,
            _ => false,
        };
        if reverse {
            text.push_str(" reversed");
        }
        match access_path.width() {
            _ if !access_path.ordered => {}
            _ if node.index.is_some() && access_path.access.has_open_size() => {
                text.push_str(" in order merged from a stream for each");
            }
            1 => text.push_str(" in order"),
            width => text.push_str(&format!(" in order merged from {width} streams")),
        }
        if access_path.sorts_ties && node.index.is_some() {
            text.push_str(" with ties sorted");
        }
        if access_path.residual.is_some() {
            text.push_str(" then filter");
        }
        if access_path.scans {
            let mut warning = format!("Reads all {}.", collection.plural);
            if let Some(indexes) = suggestion(self.catalog, collection, access_path, order) {
                warning.push_str(&format!(" An index avoids that: {}", indexes.join(" and ")));
                node.missing_indexes = indexes;
            }
            node.warning = Some(warning);
        }
        if access_path.scans || matches!(access_path.access, Access::Documents { .. }) {
            node.collection = Some(collection.name.clone());
        }
        node.detail = text;
        node.estimate = Some(Estimate { rows: access_path.rows, cost: access_path.cost });
        node.actual = self.analysis.and_then(|analysis| analysis.of(access_path));
        access_path.parts().into_iter().for_each(|part| self.access_path(part, None, &mut node.children));
        nodes.push(node);
    }

    fn access(&self, access_path: &AccessPath) -> (&'static str, String) {
        let collection = self.collection(access_path.collection);
        let name = &collection.name;
        match &access_path.access {
            Access::Ids(ids) => ("Get", format!("{name} by {}", counted(ids.len(), "id"))),
            Access::Documents { .. } => ("Scan", format!("scan of all {name}")),
            Access::Links { .. } => ("Links", "links of each parent".to_owned()),
            Access::Route(_) => ("Route", format!("{name} by the computed relation of each parent")),
            Access::SemiJoin { relation: SemiJoinRelation::Route(_), .. } => {
                ("SemiJoin", format!("{name} whose computed relation leads to selected records"))
            }
            Access::SemiJoin { relation: SemiJoinRelation::Reference(_), .. } => {
                ("SemiJoin", format!("{name} that selected records refer to"))
            }
            Access::SemiJoin { relation: SemiJoinRelation::Links(_), .. } => {
                ("SemiJoin", format!("{name} linked to selected records"))
            }
            Access::Intersection(parts) => {
                ("Intersection", format!("{name} that {} accesses all lead to", parts.len()))
            }
            Access::Union { parts, merged: false } => {
                ("Union", format!("{name} that one of {} accesses leads to", parts.len()))
            }
            Access::Union { parts, merged: true } => ("Merge", format!("{name} merged from {} accesses", parts.len())),
            Access::Index { index, elements, .. } => {
                let index = collection.index(*index).expect("a choice is used with its own catalog");
                let bound: Vec<String> = elements.iter().map(element).collect();
                let kind = if index.unique { "unique index" } else { "index" };
                ("IndexRange", format!("{kind} {} on {name} [{}]", index.name, bound.join(", ")))
            }
        }
    }

    fn order(&self, collection: &Collection, order: &Order) -> String {
        let mut keys = Vec::with_capacity(order.keys.len() + 1);
        for key in &order.keys {
            let mut fields = collection.fields.as_slice();
            let mut names: Vec<&str> = Vec::new();
            for step in &key.steps {
                let (OrderStep::Embedded(id) | OrderStep::Reference { field: id, .. }) = step else {
                    let (OrderStep::OneToOne { target, .. } | OrderStep::Computed { target, .. }) = step else {
                        unreachable!("the others have a field")
                    };
                    names.push(&self.collection(*target).singular);
                    fields = &self.collection(*target).fields;
                    continue;
                };
                let field = fields.iter().find(|field| field.id == *id).expect("an order leads along fields");
                names.push(&field.name);
                fields = match (field.kind, step) {
                    (FieldKind::Embedded(type_id), _) => {
                        &self.catalog.embedded(type_id).expect("a catalog resolves its own types").fields
                    }
                    (_, OrderStep::Reference { target, .. }) => &self.collection(*target).fields,
                    _ => unreachable!("steps lead through embedded values and references"),
                };
            }
            names.push(match key.leaf {
                OrderLeaf::Field(id) | OrderLeaf::Distance(id, _) => {
                    let field = fields.iter().find(|field| field.id == id);
                    &field.expect("an order leads along fields").name
                }
                OrderLeaf::Id => "id",
                OrderLeaf::Random(_) => RANDOM_KEY,
                OrderLeaf::Count(_) => "count",
                OrderLeaf::Score => "score",
                OrderLeaf::Derived(ref derived) => &derived.name,
                OrderLeaf::Depth => "depth",
                OrderLeaf::Place => "place on the path",
            });
            let measure = if let OrderLeaf::Distance(..) = key.leaf { "distance of " } else { "" };
            keys.push(format!("{measure}{} {}", names.join("."), direction(key.direction)));
        }
        keys.push(format!("id {}", direction(order.ids)));
        keys.join(", ")
    }

    fn collection(&self, id: vivarium_storage::CollectionId) -> &Collection {
        self.catalog.collection(id).expect("a plan is used with its own catalog")
    }
}

fn key_value(key: &str, BoundKv { bucket, operation }: &BoundKv) -> PlanNode {
    let action = match operation {
        Operation::Get { .. } => "get",
        Operation::List(list) => &format!("first {}", counted(list.first, "key")),
        Operation::Write(write) => match write.change {
            Change::Put { .. } => "put",
            Change::Increment { .. } => "increment",
            Change::Delete => "delete",
        },
    };
    PlanNode::new("KeyValue", format!("{key}: {action} in bucket {bucket}"))
}

fn direction(direction: Direction) -> &'static str {
    match direction {
        Direction::Ascending => "asc",
        Direction::Descending => "desc",
    }
}

fn element(element: &Element) -> String {
    match &element.bound {
        ElementBound::Values(values) if values.len() == 1 => format!("= {}", shown(&values[0])),
        ElementBound::Values(values) => format!("in {}", counted(values.len(), "value")),
        ElementBound::Parent => "= parent".to_owned(),
        ElementBound::Selected(_) => "= selected".to_owned(),
        ElementBound::Prefix(text) => format!("begins with {text:?}"),
        ElementBound::Intervals(intervals) if intervals.is_empty() => "in growing circles".to_owned(),
        ElementBound::Intervals(intervals) => format!("in {}", counted(intervals.len(), "range")),
        ElementBound::Words(ranges) => format!("in {}", counted(ranges.len(), "range")),
        ElementBound::Range { lower: None, upper: None } => "not null".to_owned(),
        ElementBound::Range { lower, upper } => {
            let side = |bound: &Option<(Value, bool)>, open: &str, closed: &str| {
                bound.as_ref().map(|(value, with)| format!("{} {}", if *with { closed } else { open }, shown(value)))
            };
            [side(lower, ">", ">="), side(upper, "<", "<=")].into_iter().flatten().collect::<Vec<_>>().join(" and ")
        }
    }
}

fn shown(value: &Value) -> String {
    match value {
        Value::Null => "null".to_owned(),
        Value::Bool(value) => value.to_string(),
        Value::Int(value) => value.to_string(),
        Value::Float(value) => value.to_string(),
        Value::Decimal(value) => value.to_string(),
        Value::String(text) => format!("{text:?}"),
        Value::Uuid(_) => "a record".to_owned(),
        _ => "a value".to_owned(),
    }
}
