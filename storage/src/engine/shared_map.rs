//! A sorted map for snapshots. A change of a clone copies one leaf and the list of leaves, and shares the rest.
//!
//! Invariant: no leaf is empty, and the keys ascend through all leaves.

use std::sync::Arc;

/// About the square root of the collections of 10,000 databases, which balances the two copies.
const LEAF_ENTRIES_MAX: usize = 256;

type Leaf<K, V> = Arc<Vec<(K, V)>>;

#[derive(Clone, Debug)]
pub(super) struct SharedMap<K, V>(Arc<Vec<Leaf<K, V>>>);

impl<K, V> Default for SharedMap<K, V> {
    fn default() -> Self {
        SharedMap(Arc::default())
    }
}

impl<K: Copy + Ord, V: Clone + Default> SharedMap<K, V> {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn get(&self, key: &K) -> Option<&V> {
        let leaf = self.0.get(self.leaf_of(key))?;
        Some(&leaf[position(leaf, key).ok()?].1)
    }

    pub fn iter(&self) -> impl Iterator<Item = &(K, V)> {
        self.0.iter().flat_map(|leaf| leaf.iter())
    }

    /// Changes the value of a key, which begins as the default.
    pub fn update(&mut self, key: K, change: impl FnOnce(&mut V)) {
        let number = self.leaf_of(&key);
        let leaves = Arc::make_mut(&mut self.0);
        if leaves.is_empty() {
            leaves.push(Arc::default());
        }
        let leaf = Arc::make_mut(&mut leaves[number]);
        let at = position(leaf, &key).unwrap_or_else(|at| {
            leaf.insert(at, (key, V::default()));
            at
        });
        change(&mut leaf[at].1);
        if leaf.len() > LEAF_ENTRIES_MAX {
            let upper = leaf.split_off(leaf.len() / 2);
            leaves.insert(number + 1, Arc::new(upper));
        }
    }

    pub fn remove(&mut self, key: &K) {
        let number = self.leaf_of(key);
        let Some(Ok(at)) = self.0.get(number).map(|leaf| position(leaf, key)) else { return };
        let leaves = Arc::make_mut(&mut self.0);
        Arc::make_mut(&mut leaves[number]).remove(at);
        if leaves[number].is_empty() {
            leaves.remove(number);
        }
    }

    fn leaf_of(&self, key: &K) -> usize {
        self.0.get(1..).map_or(0, |later| later.partition_point(|leaf| leaf[0].0 <= *key))
    }
}

fn position<K: Ord, V>(leaf: &[(K, V)], key: &K) -> Result<usize, usize> {
    leaf.binary_search_by(|(other, _)| other.cmp(key))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_copies_one_leaf_and_leaves_clones_as_they_were() {
        let (mut map, shuffled) = (SharedMap::<u32, u32>::default(), (0..3_000).map(|number| number * 7 % 3_000));
        shuffled.clone().for_each(|key| map.update(key, |value| *value += key));
        let before = map.clone();
        map.update(1_500, |value| *value += 1);
        assert_eq!(map.get(&1_500), Some(&1_501));
        let copied = map.0.iter().zip(before.0.iter()).filter(|(new, old)| !Arc::ptr_eq(new, old));
        assert!(copied.count() == 1 && map.0.len() > 10);
        for key in shuffled {
            assert!(map.get(&key).is_some());
            map.remove(&key);
            assert_eq!((map.get(&key), before.get(&key)), (None, Some(&key)));
        }
        assert!(map.is_empty());
    }
}
