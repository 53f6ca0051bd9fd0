//! Joins compiled filters, such as those of a caller's rules.

use super::Filter;
use super::predicate::Predicate;
use crate::catalog::Collection;

impl Filter {
    /// Matches no record: the union of no filters.
    pub fn nothing(collection: &Collection) -> Filter {
        let root = Predicate::Id { ids: Vec::new(), among: true };
        Filter { collection: collection.id, root, relations: Vec::new(), requires: None }
    }

    /// The records that match both filters, which must be over the same collection.
    pub fn and(self, other: Filter) -> Filter {
        self.combine(other, Predicate::All)
    }

    /// The records that match either filter. Both must be over the same collection.
    pub fn or(self, other: Filter) -> Filter {
        self.combine(other, Predicate::Any)
    }

    fn combine(mut self, mut other: Filter, connective: fn(Vec<Predicate>) -> Predicate) -> Filter {
        assert!(self.collection == other.collection, "combined filters are over one collection");
        renumber_relations(&mut other.root, self.relations.len());
        self.relations.append(&mut other.relations);
        Filter { root: connective(vec![self.root, other.root]), ..self }
    }
}

fn renumber_relations(predicate: &mut Predicate, offset: usize) {
    match predicate {
        Predicate::Related(number) => *number += offset,
        Predicate::All(parts) | Predicate::Any(parts) => {
            parts.iter_mut().for_each(|part| renumber_relations(part, offset))
        }
        Predicate::Not(predicate) | Predicate::Embedded { predicate, .. } | Predicate::Elements { predicate, .. } => {
            renumber_relations(predicate, offset)
        }
        Predicate::Id { .. }
        | Predicate::Value { .. }
        | Predicate::List { .. }
        | Predicate::Words { .. }
        | Predicate::Absent(_)
        | Predicate::Json { .. } => {}
    }
}
