//! Deletes the rows of released shards, in batches that are small enough not to stall the applier.

use super::holdings::Cursor;
use super::row::restrict_row;
use super::set::ShardSet;
use crate::{Result, Space, Store};

impl Store {
    /// Deletes the next rows of the released shards. Reads about `bytes_max` bytes of rows, those that stay included,
    /// and at least one row. Returns true once no released shard is left.
    ///
    /// # Errors
    /// [`crate::Error::Corrupt`]; otherwise only fatal errors.
    pub fn delete_released(&self, bytes_max: usize) -> Result<bool> {
        self.rewrite(|snapshot, _, rewrite| {
            let (released, cursor) = (snapshot.holdings().released, &snapshot.holdings().deleted);
            if released.is_empty() {
                return Ok(true);
            }
            let (tables, table) = (&snapshot.engine.tables, cursor.table());
            let (mut bytes, mut until) = (0, None);
            for row in cursor.rows(snapshot) {
                let (key, value) = row?;
                if bytes >= bytes_max.max(1) {
                    until = Some(key.to_vec());
                    break;
                }
                let value_bytes = value.len();
                let is_counted = Space::of_newest(table) == Some(Space::Document)
                    && !crate::key::is_chunk(&key)
                    && !snapshot.markers.hides(&snapshot.erasures, Space::Document, &key, &value, snapshot.version());
                bytes += key.len() + value_bytes;
                match restrict_row(table, &key, value, ShardSet::ALL - released)? {
                    Some(kept) if kept.len() == value_bytes => {}
                    Some(kept) => tables.put(&mut rewrite.batch, table, &key, &kept),
                    None => {
                        rewrite.batch.supersede(table, key.len() + value_bytes);
                        tables.remove(&mut rewrite.batch, table, &key);
                        if is_counted {
                            rewrite.count_deltas.record(&key, true, false);
                        }
                    }
                }
            }
            let holdings = &mut rewrite.holdings;
            match cursor.advanced(until) {
                Some(next) => holdings.deleted = next,
                None => (holdings.released, holdings.deleted) = (ShardSet::EMPTY, Cursor::default()),
            }
            Ok(holdings.released.is_empty())
        })
    }
}
