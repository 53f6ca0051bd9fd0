//! `EXPLAIN`: the operator tree, with each scan's request to the source and the source's access path.

use std::{collections::BTreeSet, sync::atomic::Ordering::Relaxed};

use super::{Env, Pushdown, aggregate::extremes};
use crate::{
    Distance, Filter, Result, Table, Value, deeper,
    error::excerpt,
    plan::{Expr, Join, JoinKind, JoinMethod, Node, Op, Plan},
};

/// Operators below this depth are indented no further.
const INDENT_MAX: usize = 40;

impl Env {
    pub fn explain(&self, plan: &Plan) -> Result<Vec<String>> {
        let mut explainer = Explainer { env: self, lines: Vec::new(), shown: BTreeSet::new(), lookup: 0 };
        explainer.node(plan, Pushdown::default(), 0)?;
        Ok(explainer.lines)
    }
}

struct Explainer<'a> {
    env: &'a Env,
    lines: Vec<String>,
    /// The subqueries and `WITH` queries that have already been printed.
    shown: BTreeSet<usize>,
    /// The keys of the index join that the next scan belongs to. Its first filters stand for them.
    lookup: usize,
}

impl Explainer<'_> {
    /// Describes an operator, and returns whether its rows are in the requested order.
    fn node(&mut self, plan: &Plan, pushdown: Pushdown, depth: usize) -> Result<bool> {
        self.env.context.step()?;
        let wants_order = !pushdown.order.is_empty();
        let ordered = deeper(|| match &**plan {
            Node::Scan(table, columns) => self.scan(table, columns, &pushdown, depth),
            Node::Nested(input, _) => self.node(input, pushdown, depth),
            Node::Point(point) => self.node(&point.general, pushdown, depth),
            Node::Place(input, places, _) => self.node(input, pushdown.through_place(places), depth),
            Node::Project(input, _, outputs) => {
                let ordered = self.node(input, pushdown.through_project(outputs, self.env), depth)?;
                self.subqueries(outputs, depth + 1).map(|()| ordered)
            }
            Node::Filter(input, conditions) => {
                self.line(depth, "Filter");
                let fixed = conditions.iter().all(Expr::is_fixed);
                let pushdown =
                    if fixed { pushdown } else { pushdown.through_filter(conditions, self.env).unwrap_or_default() };
                let ordered = self.node(input, pushdown, depth + 1)?;
                self.subqueries(conditions, depth + 1).map(|()| ordered)
            }
            Node::Functions(calls) => {
                self.line(depth, "Function Scan");
                Ok(calls[0].callee.has_order(&pushdown.order))
            }
            Node::Join(join) => self.join(join, &pushdown, depth),
            Node::Search(search) => {
                self.line(depth, if search.is_indexed() { "Index Search" } else { "Sorted Search" });
                self.node(&search.input, pushdown, depth + 1)
            }
            Node::Aggregate(input, aggregation) => {
                self.line(depth, "Aggregate");
                let mut requests = extremes(input, aggregation)
                    .unwrap_or_else(|| vec![self.env.through_groups(plan, &pushdown)])
                    .into_iter();
                requests.try_for_each(|request| self.node(input, request, depth + 1).map(drop)).map(|()| false)
            }
            Node::Sort(input, order) => {
                let at = self.lines.len();
                self.line(depth, "Sort");
                if self.node(input, pushdown.through_sort(order), depth + 1)? {
                    self.lines[at] += " (skipped: the rows come in order)";
                }
                Ok(false)
            }
            Node::Limit(input, limit) => {
                self.parent("Limit", &[input], self.env.bounds(limit).map(|bounds| bounds.2).unwrap_or_default(), depth)
            }
            Node::Lock(input, _) => {
                let limit = pushdown.limit.filter(|_| pushdown.filters.is_empty() && pushdown.order.is_empty());
                self.parent("LockRows", &[input], Pushdown { limit, ..pushdown.unordered() }, depth)
            }
            Node::Common(common) if common.reads.load(Relaxed) < 2 => self.node(&common.plan, pushdown, depth),
            Node::Common(common) => {
                let inputs = if self.shown.insert(common.id) { &[&common.plan][..] } else { &[] };
                self.parent(&format!("CTE Scan on {}", common.name), inputs, Pushdown::default(), depth)
            }
            Node::Append(first, second) => self.parent("Append", &[first, second], pushdown.unordered(), depth),
            other => {
                let (name, inputs) = describe(other);
                self.parent(name, &inputs, self.env.through_groups(plan, &pushdown), depth)
            }
        })?;
        Ok(ordered && wants_order)
    }

    fn parent(&mut self, name: &str, inputs: &[&Plan], pushdown: Pushdown, depth: usize) -> Result<bool> {
        self.line(depth, name);
        inputs.iter().try_for_each(|input| self.node(input, pushdown.clone(), depth + 1).map(drop)).map(|()| false)
    }

    fn join(&mut self, join: &Join, pushdown: &Pushdown, depth: usize) -> Result<bool> {
        let (left, mut right) = pushdown.through_join(join);
        let method = match join.method {
            JoinMethod::Lateral if matches!(&*join.right, Node::Search(_)) => "Nested Loop",
            JoinMethod::Lateral => "Lateral",
            JoinMethod::Hash if join.left_keys.is_empty() => "Nested Loop",
            JoinMethod::Hash => "Hash",
            JoinMethod::Index { .. } => "Index",
        };
        let slots = join.looked_up();
        right.filters.splice(..0, slots.iter().copied().map(Filter::IsNotNull));
        let kind = if join.kind == JoinKind::Inner { String::new() } else { format!(" {:?}", join.kind) };
        self.line(depth, &format!("{method}{kind} Join"));
        let ordered = self.node(&join.left, left, depth + 1)?;
        self.lookup = slots.len();
        self.node(&join.right, right, depth + 1)?;
        self.subqueries(&join.conditions, depth + 1).map(|()| ordered)
    }

    fn scan(&mut self, table: &Table, columns: &[usize], pushdown: &Pushdown, depth: usize) -> Result<bool> {
        let keys = pushdown.filters.iter().take(std::mem::take(&mut self.lookup)).map_while(|filter| match filter {
            Filter::IsNotNull(at) => Some(table.columns[columns[*at]].name.as_str()),
            _ => None,
        });
        let keys: Vec<&str> = keys.collect();
        if !keys.is_empty() {
            self.line(depth, &format!("Lookup on {} by {}", table.name, keys.join(", ")));
            return Ok(false);
        }
        let scan = pushdown.scan(table, columns);
        // The source's description has its estimate, which is the table's own only once the source knows its size.
        self.env.context.source.estimate(table);
        let explained = self.env.context.source.explain(table, &scan)?;
        self.line(depth, &format!("Scan on {}: {}", table.name, explained.description));
        let keys = scan
            .order
            .iter()
            .map(|key| format!("{}{}", table.columns[key.column].name, if key.descending { " DESC" } else { "" }));
        let details = [
            scan.filter.as_ref().map(|filter| format!("Pushed filter: {}", self.filter(filter, table))),
            explained
                .ordered
                .then(|| keys.collect::<Vec<_>>().join(", "))
                .filter(|keys| !keys.is_empty())
                .map(|keys| format!("Pushed order: {keys}")),
            scan.limit
                .filter(|_| explained.ordered || scan.order.is_empty())
                .map(|limit| format!("Pushed limit: {limit}")),
        ];
        self.lines.extend(details.into_iter().flatten().map(|detail| format!("{}  {detail}", indent(depth))));
        Ok(explained.ordered)
    }

    fn filter(&self, filter: &Filter, table: &Table) -> String {
        let name = |column: &usize| &table.columns[*column].name;
        let text = |column: &usize, value: &Value| {
            let text = excerpt(value.to_text(table.columns[*column].ty, &*self.env.context.source).unwrap_or_default());
            if table.columns[*column].ty.is_number() { text } else { format!("'{}'", text.replace('\'', "''")) }
        };
        let all = |filters: &[Filter], word| {
            format!("({})", filters.iter().map(|filter| self.filter(filter, table)).collect::<Vec<_>>().join(word))
        };
        match filter {
            Filter::Compare(column, comparison, value) => {
                format!("{} {} {}", name(column), comparison.symbol(), text(column, value))
            }
            Filter::In(column, values) => {
                format!(
                    "{} IN ({})",
                    name(column),
                    excerpt(values.iter().map(|value| text(column, value)).collect::<Vec<_>>().join(", "))
                )
            }
            Filter::Among(columns, rows) => {
                let names: Vec<&str> = columns.iter().map(|column| name(column).as_str()).collect();
                format!("({}) IN {} rows", names.join(", "), rows.len())
            }
            Filter::IsNull(column) => format!("{} IS NULL", name(column)),
            Filter::IsNotNull(column) => format!("{} IS NOT NULL", name(column)),
            Filter::Prefix(column, prefix) => format!("{} ^@ {}", name(column), text(column, &prefix.as_str().into())),
            Filter::Contains(column, part) => {
                format!("{} contains {}", name(column), text(column, &part.as_str().into()))
            }
            Filter::LowerContains(column, part) => {
                format!("lower({}) contains {}", name(column), text(column, &part.as_str().into()))
            }
            Filter::Words(column, words) => format!("{} @@ '{}'", name(column), excerpt(words).replace('\'', "''")),
            Filter::Near(column, centre, meters) => {
                format!("meters({}, {}) <= {meters}", name(column), text(column, centre))
            }
            Filter::Within(threshold) => {
                let Distance { column, function, origin } = &threshold.distance;
                let bound = threshold.distance_max as f32;
                format!("{function}({}, {}) <= {bound}", name(column), text(column, origin))
            }
            Filter::And(filters) => all(filters, " AND "),
            Filter::Or(filters) => all(filters, " OR "),
        }
    }

    fn subqueries(&mut self, exprs: &[Expr], depth: usize) -> Result<()> {
        for op in exprs.iter().flat_map(Expr::ops) {
            if let Op::Subquery(subquery) = op
                && self.shown.insert(subquery.id)
            {
                self.parent("Subquery", &[&subquery.plan], Pushdown::default(), depth)?;
            }
        }
        Ok(())
    }

    fn line(&mut self, depth: usize, text: &str) {
        let indent = indent(depth);
        self.lines
            .push(indent.strip_suffix("    ").map_or_else(|| text.to_owned(), |indent| format!("{indent}->  {text}")));
    }
}

fn indent(depth: usize) -> String {
    " ".repeat(6 * depth.min(INDENT_MAX))
}

/// Returns the name and inputs of an operator that pushes nothing down.
fn describe(node: &Node) -> (&'static str, Vec<&Plan>) {
    match node {
        Node::Values(_) => ("Values Scan", vec![]),
        Node::Working(_) => ("WorkTable Scan", vec![]),
        Node::Window(input, _) => ("Window", vec![input]),
        Node::Expand(input, _) => ("ProjectSet", vec![input]),
        Node::Distinct(input, _) => ("Unique", vec![input]),
        Node::Intersect(first, second) => ("Intersect", vec![first, second]),
        Node::Except(first, second) => ("Except", vec![first, second]),
        Node::Recursive(recursive) => ("Recursive Union", vec![&recursive.anchor, &recursive.step]),
        _ => ("Result", vec![]),
    }
}
