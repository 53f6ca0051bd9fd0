//! Follows cursors through a list while mutations commit between its pages.

use crate::compare::compare;
use crate::generate::filter::Generator;
use crate::model::query::{Evaluator, placeholder};
use crate::mutation::Write;
use crate::print::document::{Printer, RequestText};
use crate::query::{Arguments, Key, List, Operation, Selection, leaf, select, select_with};
use crate::round::Round;
use crate::schema::{Object, SCHEMA};
use crate::value::Id;
use std::collections::BTreeMap;
use vivarium_oracle::Record;

/// Mutations can keep a list from ever ending.
const LIVE_PAGES_MAX: usize = 6;

impl Round {
    /// Pages through a list at one snapshot, forwards or backwards. Writes between pages are invisible.
    pub async fn paginate_snapshot(&mut self) {
        let objects: Vec<&Object> = SCHEMA.collections().collect();
        let abstract_type = &SCHEMA.abstract_types[0];
        let object = if self.rng.percent(20) { abstract_type } else { objects[*self.rng.pick(&[0, 0, 0, 1, 4, 4])] };
        let mut list = self.first_page(object);
        if self.world.policy.as_ref().is_some_and(|policy| !policy.accepts_list(object, &list)) {
            return;
        }
        let backward = list.last.is_some();
        let disturb = self.rng.percent(40);
        let style = self.rng.next();
        let before = self.world.visible().into_owned();
        let mut seen = [BTreeMap::new(), BTreeMap::new()];
        let mut pages: Vec<Vec<Id>> = Vec::new();
        loop {
            self.operations += 1;
            let operation = Operation { selections: vec![page_selection(object.root_fields().1, &list)], style };
            let evaluator = Evaluator::new(&before);
            let expected = evaluator.query(&operation.selections);
            for (server, seen) in self.servers.iter().zip(&mut seen) {
                let known: BTreeMap<String, String> = BTreeMap::clone(seen);
                let cursor = |list: &List, id: &Id| known[&placeholder(list, id)].clone();
                let text = with_snapshot_consistency(Printer::new(operation.style, &cursor).query(&operation));
                if let Some(mismatch) = compare(server, text, &expected, seen).await {
                    panic!("on a walk, at page {}: {}", pages.len(), self.report(&mismatch));
                }
            }
            let all = before.scan(object);
            let page = Evaluator::new(&before).page(object, &list, all);
            let more = if backward { page.previous } else { page.next };
            let end = if backward { page.ids.first() } else { page.ids.last() }.cloned();
            if backward {
                list.before = end
            } else {
                list.after = end
            }
            pages.push(page.ids);
            if !more {
                break;
            }
            if disturb {
                self.mutate().await;
            }
            if disturb && self.rng.percent(10) {
                self.swap_indexes().await;
                self.check_cursor_is_invalid(&list, style, &seen).await;
                return;
            }
        }
        if backward {
            pages.reverse();
        }
        let whole = List { first: Some(usize::MAX), last: None, after: None, before: None, ..list };
        let all = before.scan(object);
        let whole = Evaluator::new(&before).page(object, &whole, all);
        assert_eq!(pages.concat(), whole.ids, "seed {}: the pages of a walk are the list", self.seed);
    }

    /// A schema change invalidates snapshot cursors: the snapshot lacks the new indexes.
    async fn check_cursor_is_invalid(&self, list: &List, style: u64, seen: &[BTreeMap<String, String>; 2]) {
        let operation = Operation {
            selections: vec![page_selection(SCHEMA.object(&list.collection).root_fields().1, list)],
            style,
        };
        for (server, seen) in self.servers.iter().zip(seen) {
            let cursor = |list: &List, id: &Id| seen[&placeholder(list, id)].clone();
            let text = with_snapshot_consistency(Printer::new(operation.style, &cursor).query(&operation));
            let answer = server.ask(&text).await;
            let code = &answer["errors"][0]["extensions"]["code"];
            assert_eq!(code, "INVALID_CURSOR", "seed {} {}: {answer}", self.seed, server.name);
        }
    }

    /// Pages through a root list or a relation at the newest version. Each page starts at the position that the cursor's
    /// record had when the cursor was issued, even if it has since moved or been deleted. Returns the cursors followed.
    pub async fn paginate_live(&mut self) -> usize {
        let relations = [("Shelf", "stored"), ("Shelf", "items"), ("Item", "notes"), ("Label", "items")];
        let (parent_type, relation) = *self.rng.pick(&relations);
        let parent_type = SCHEMA.object(parent_type);
        let object = parent_type.field(relation).target();
        let parents = self.world.all_of(parent_type).map(|(id, _)| id.clone());
        let parent = parents.max_by_key(|id| self.world.relatives(parent_type, id, relation).len());
        let parent = parent.filter(|_| self.rng.percent(35));
        let mut list = self.first_page(object);
        let (mut issued_in, mut cursors) = (self.world.clone(), [BTreeMap::new(), BTreeMap::new()]);
        for followed in 0..LIVE_PAGES_MAX {
            let (selection, all) = match &parent {
                None => (page_selection(object.root_fields().1, &list), self.world.scan(object)),
                Some(id) if self.world.get(&parent_type.name, id).is_none() => return followed - 1,
                Some(id) => {
                    let by = Arguments::By(Key::Id(id.clone()));
                    let selection = select_with(parent_type.root_fields().0, by, vec![page_selection(relation, &list)]);
                    (selection, self.world.record(parent_type, id).relatives(relation))
                }
            };
            let operation = Operation { selections: vec![selection], style: self.rng.next() };
            let evaluator = Evaluator { world: &self.world, cursors_from: &issued_in };
            let expected = evaluator.query(&operation.selections);
            for (server, cursors) in self.servers.iter().zip(&mut cursors) {
                let previous: BTreeMap<String, String> = std::mem::take(cursors);
                let cursor = |list: &List, id: &Id| previous[&placeholder(list, id)].clone();
                let text = Printer::new(operation.style, &cursor).query(&operation);
                if let Some(mismatch) = compare(server, text, &expected, cursors).await {
                    panic!("at page {followed}: {}", self.report(&mismatch));
                }
            }
            let other = (!all.is_empty()).then(|| self.rng.pick(&all).id().to_owned());
            let page = evaluator.page(object, &list, all).ids;
            let (end, cursor) =
                if list.last.is_some() { (page.first(), &mut list.before) } else { (page.last(), &mut list.after) };
            let Some(end) = end else { return followed };
            *cursor = Some(end.clone());
            issued_in = self.world.clone();
            let moved = other.filter(|_| self.rng.percent(50)).unwrap_or_else(|| end.clone());
            let write = Write::move_or_delete(Generator { world: &self.world }, &list, moved, &mut self.rng);
            self.write(vec![write]).await;
            if self.rng.percent(25) {
                self.mutate().await;
            }
        }
        LIVE_PAGES_MAX - 1
    }

    /// A random filter, order, direction and page size.
    fn first_page(&mut self, object: &Object) -> List {
        let generator = Generator { world: &self.world };
        let (filter, order) = if self.rng.percent(60) {
            generator.along_an_index(object, &mut self.rng)
        } else {
            let filter = self.rng.percent(50).then(|| generator.filter(object, 1, &mut self.rng));
            (filter, generator.order(object, &mut self.rng))
        };
        let backward = self.rng.percent(50);
        let size = *self.rng.pick(&[1, 2, 3, 7]);
        let (first, last) = if backward { (None, Some(size)) } else { (Some(size), None) };
        List { number: 1, collection: object.name.clone(), filter, order, first, last, ..List::default() }
    }
}

/// Adds the directive that pins all pages to one version.
fn with_snapshot_consistency(text: RequestText) -> RequestText {
    // Variable defaults are on the previous line.
    let (head, selection) = text.query.split_at(text.query.find(" {\n").unwrap());
    RequestText { query: format!("{head} @consistency(level: SNAPSHOT){selection}"), ..text }
}

/// Selects a page with its cursors and `pageInfo`.
fn page_selection(name: &str, list: &List) -> Selection {
    let info = ["hasNextPage", "hasPreviousPage", "startCursor", "endCursor"].map(leaf).to_vec();
    let edges = vec![leaf("cursor"), select("node", vec![leaf("id")])];
    let selections = vec![leaf("totalCount"), select("edges", edges), select("pageInfo", info)];
    select_with(name, Arguments::List(Box::new(list.clone())), selections)
}
