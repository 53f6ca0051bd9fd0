//! The index that would have served a scan, as its directive in SDL.

use super::access_path::AccessPath;
use super::filter_to_index_range::conjuncts;
use super::text;
use crate::catalog::{Catalog, Collection, ElementKind, Field, FieldKind, Index};
use crate::filter::{JsonTest, ListTest, Operator, Predicate, Quantifier, Test, TextOperator};
use crate::query::order::{Order, OrderKey};
use crate::search::distance::Origin;
use vivarium_storage::FieldId;

/// The most elements of a suggested index. Further ones add little selectivity.
const ELEMENTS_MAX: usize = 4;

/// How an index can serve a condition, best first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Use {
    Equal,
    /// One entry for each element of a list.
    Each,
    Range,
}

/// The directives of the indexes that would serve a scan; `None` when none can.
pub(crate) fn suggestion(
    catalog: &Catalog,
    collection: &Collection,
    access_path: &AccessPath,
    order: Option<&Order>,
) -> Option<Vec<String>> {
    let suggest = IndexAdvisor { catalog, collection };
    if let Some(places) = suggest.of_places(access_path, order) {
        return Some(vec![places]);
    }
    let Some(filter) = &access_path.residual else { return suggest.of_order(order?).map(|index| vec![index]) };
    if let Some(fields) = suggest.of_all(&conjuncts(&filter.root)) {
        return (!suggest.has(&fields)).then(|| vec![directive(&fields)]);
    }
    if let Some(trigrams) = conjuncts(&filter.root).into_iter().find_map(|conjunct| suggest.of_pattern(conjunct)) {
        return Some(vec![trigrams]);
    }
    // Each branch needs an index of its own.
    let branches = conjuncts(&filter.root).into_iter().find_map(|conjunct| match conjunct {
        Predicate::Any(branches) if !branches.is_empty() => Some(branches),
        _ => None,
    })?;
    let of_branch = |branch| suggest.of_all(&conjuncts(branch));
    let mut all = branches.iter().map(of_branch).collect::<Option<Vec<_>>>()?;
    all.retain(|fields| !suggest.has(fields));
    all.dedup();
    let all: Vec<String> = all.iter().map(|fields| directive(fields)).collect();
    (!all.is_empty()).then_some(all)
}

/// Why an index of texts or points, which exists, does not serve a scan.
pub(crate) fn obstacle(
    catalog: &Catalog,
    collection: &Collection,
    access_path: &AccessPath,
    order: Option<&Order>,
) -> Option<String> {
    let has = |kind: ElementKind, path: &[FieldId]| {
        let is_it = |index: &Index| matches!(&index.elements[..], [only] if only.kind == kind && only.path == path);
        collection.indexes.iter().filter(|index| index.ready).any(is_it)
    };
    let is_pattern =
        |operator: &Operator| matches!(operator, Operator::Text(TextOperator::Contains(_) | TextOperator::EndsWith(_)));
    let of_filter = |conjunct: &Predicate| match conjunct {
        Predicate::Words { field, .. } => missing_per(catalog, collection, Some(*field)),
        Predicate::Value { field, test } if has(ElementKind::Trigrams, &[*field]) => {
            (test.operators.iter().any(is_pattern) && text::of_patterns(test, &[], 0).is_empty())
                .then(|| "An index of trigrams needs a pattern of at least three characters.".to_owned())
        }
        _ => None,
    };
    let of_order = || {
        order?.nearest().filter(|(path, _)| has(ElementKind::Point, path))?;
        Some("An index of points finds the nearest only without totalCount and last.".to_owned())
    };
    access_path.residual.iter().flat_map(|filter| conjuncts(&filter.root)).find_map(of_filter).or_else(of_order)
}

/// Names the `per` of a field's `@search`, or the first of the collection.
pub(crate) fn missing_per(catalog: &Catalog, collection: &Collection, field: Option<FieldId>) -> Option<String> {
    collection.indexes.iter().find_map(|index| match &index.elements[..] {
        [per, words] if words.kind.is_words() && field.is_none_or(|field| words.path == [field]) => {
            let [per, words] = [per, words].map(|element| collection.element_name(catalog, element));
            Some(format!(
                "The index of the words of {words} needs an equality on {per}, in its list's filter or in a rule."
            ))
        }
        _ => None,
    })
}

struct IndexAdvisor<'a> {
    catalog: &'a Catalog,
    collection: &'a Collection,
}

impl IndexAdvisor<'_> {
    /// The fields of an index for conditions that all have to hold.
    fn of_all(&self, conjuncts: &[&Predicate]) -> Option<Vec<String>> {
        let mut uses = Vec::new();
        for conjunct in conjuncts {
            self.uses(&self.collection.fields, "", conjunct, &mut uses);
        }
        uses.retain(|(use_of, name)| self.can_serve(*use_of, name));
        uses.sort_by_key(|(use_of, _)| *use_of);
        let mut fields: Vec<String> = Vec::new();
        for (use_of, field) in uses {
            if !fields.contains(&field) && fields.len() < ELEMENTS_MAX {
                fields.push(field);
            }
            // Elements after a range or a list element cannot narrow the scan.
            if use_of != Use::Equal {
                break;
            }
        }
        (!fields.is_empty()).then_some(fields)
    }

    /// The index of points for a region or an order by distance, unless it exists.
    fn of_places(&self, access_path: &AccessPath, order: Option<&Order>) -> Option<String> {
        let conjuncts = access_path.residual.iter().flat_map(|filter| conjuncts(&filter.root));
        let in_region = conjuncts.filter_map(|conjunct| match conjunct {
            Predicate::Value { field, test } if test.operators.iter().any(|it| matches!(it, Operator::Within(_))) => {
                Some(vec![*field])
            }
            _ => None,
        });
        let nearest = order.and_then(Order::nearest).filter(|(_, origin)| matches!(origin, Origin::Place(_)));
        let path = in_region.chain(nearest.map(|(path, _)| path)).next()?;
        let name = self.path(&path, &[]).filter(|name| self.can_serve(Use::Range, name))?;
        let is_there = |index: &Index| matches!(&index.elements[..], [only] if only.path == path);
        (!self.collection.indexes.iter().any(is_there)).then(|| format!("@index(fields: [\"{name}\"], kind: GEO)"))
    }

    /// The trigram index for a pattern in a field of the collection itself, unless it exists.
    fn of_pattern(&self, predicate: &Predicate) -> Option<String> {
        let Predicate::Value { field, test } = predicate else { return None };
        let field = self.collection.field(*field).filter(|field| !field.encrypted)?;
        let is_there = |index: &Index| matches!(&index.elements[..], [only] if only.kind == ElementKind::Trigrams && only.path == [field.id]);
        (!text::of_patterns(test, &[], 0).is_empty() && !self.collection.indexes.iter().any(is_there))
            .then(|| format!("@index(fields: [\"{}\"], kind: TRIGRAM)", field.name))
    }

    /// Adds how an index could serve a condition; `None` if it cannot.
    fn uses(&self, fields: &[Field], within: &str, predicate: &Predicate, uses: &mut Vec<(Use, String)>) -> Option<()> {
        let named = |id: &FieldId| fields.iter().find(|field| field.id == *id);
        let path = |id: &FieldId| Some(format!("{within}{}", named(id)?.name));
        let use_of = match predicate {
            Predicate::Value { field, test } if !named(field)?.is_spatial() => test_use(test).zip(path(field)),
            Predicate::List { field, test: ListTest::HasAll(_) | ListTest::HasAny(_) } => {
                path(field).map(|path| (Use::Each, path))
            }
            Predicate::Json { field, path: steps, test } if !steps.is_empty() => {
                let use_of = match test {
                    JsonTest::Equal(_) => Some(Use::Equal),
                    JsonTest::Compare(_) => Some(Use::Range),
                    _ => None,
                };
                use_of.zip(path(field).map(|path| format!("{path}.{}", steps.join("."))))
            }
            Predicate::Embedded { field, predicate }
            | Predicate::Elements { field, quantifier: Quantifier::Some, predicate } => {
                let field = named(field)?;
                let FieldKind::Embedded(type_id) = field.kind else { return None };
                let inner = self.catalog.embedded(type_id)?;
                let before = uses.len();
                let within = format!("{within}{}.", field.name);
                for part in conjuncts(predicate) {
                    self.uses(&inner.fields, &within, part, uses);
                }
                if field.list.is_some() {
                    uses[before..].iter_mut().for_each(|(use_of, _)| *use_of = Use::Each);
                }
                None
            }
            _ => None,
        };
        uses.extend(use_of);
        Some(())
    }

    /// An index over an encrypted value has no order, and is refused where it has few values.
    fn can_serve(&self, use_of: Use, name: &str) -> bool {
        let (mut fields, mut is_encrypted, mut has_few_values) = (self.collection.fields.as_slice(), false, false);
        for part in name.split('.') {
            let Some(field) = fields.iter().find(|field| field.name == part) else { break };
            is_encrypted |= field.encrypted;
            has_few_values = field.has_few_values();
            let FieldKind::Embedded(id) = field.kind else { break };
            fields = self.catalog.embedded(id).map_or(&[], |embedded| &embedded.fields);
        }
        !is_encrypted || use_of != Use::Range && !has_few_values
    }

    /// Whether an existing index starts with these fields.
    fn has(&self, fields: &[String]) -> bool {
        self.collection.indexes.iter().any(|index| self.begins(index, fields))
    }

    fn begins(&self, index: &Index, fields: &[String]) -> bool {
        let paths = index.elements.iter().map(|element| self.path(&element.path, &element.json));
        fields.iter().map(|field| Some(field.clone())).zip(paths).all(|(field, path)| field == path)
            && index.elements.len() >= fields.len()
            && !index.is_text()
    }

    /// The name of an index element.
    fn path(&self, path: &[FieldId], json: &[String]) -> Option<String> {
        let mut fields = self.collection.fields.as_slice();
        let mut names: Vec<&str> = Vec::with_capacity(path.len() + json.len());
        for id in path {
            let field = fields.iter().find(|field| field.id == *id)?;
            names.push(&field.name);
            if let FieldKind::Embedded(type_id) = field.kind {
                fields = &self.catalog.embedded(type_id)?.fields;
            }
        }
        names.extend(json.iter().map(String::as_str));
        Some(names.join("."))
    }

    fn of_order(&self, order: &Order) -> Option<String> {
        let turned = |key: &OrderKey| key.direction != order.ids || !key.natural_nulls;
        if order.keys.is_empty() || order.keys.len() > ELEMENTS_MAX || order.keys.iter().any(turned) {
            return None;
        }
        let paths = order
            .keys
            .iter()
            .map(|key| self.path(&key.own_path()?, &[]).filter(|name| self.can_serve(Use::Range, name)));
        let fields = paths.collect::<Option<Vec<String>>>()?;
        let is_there = |index: &Index| index.elements.len() == fields.len() && self.begins(index, &fields);
        (!self.collection.indexes.iter().any(is_there)).then(|| directive(&fields))
    }
}

/// How an index could serve a test of a value.
fn test_use(test: &Test) -> Option<Use> {
    let use_of = |operator: &Operator| match operator {
        Operator::Equal(_) | Operator::In(_) | Operator::IsNull(true) => Some(Use::Equal),
        Operator::Less(_) | Operator::LessOrEqual(_) | Operator::Greater(_) | Operator::GreaterOrEqual(_) => {
            Some(Use::Range)
        }
        Operator::Text(TextOperator::StartsWith(prefix)) if !prefix.is_empty() => Some(Use::Range),
        _ => None,
    };
    if test.folded { None } else { test.operators.iter().filter_map(use_of).min() }
}

fn directive(fields: &[String]) -> String {
    let fields: Vec<String> = fields.iter().map(|field| format!("\"{field}\"")).collect();
    format!("@index(fields: [{}])", fields.join(", "))
}
