//! The roots of an operation: each is read with everything below it.

use super::abstract_type::AbstractTypeLevel;
use super::call::Returned;
use super::change::HistoryLevel;
use super::level::{ConnectionLevel, Level, Resolver, place_of};
use super::weights::Weights;
use crate::plan::tree::{Root, Selected};
use crate::record_key::RecordKey;
use crate::view::IndexRef;
use crate::{ApiError, GlobalId, TransactionError, kv};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{CollectionId, DocumentId, KeyRange, key};

/// What was read for a root field.
#[derive(Debug)]
pub(crate) enum RootLevel {
    /// Nothing has to be read.
    Plain,
    /// A non-null argument was null.
    Unanswered,
    Get(Level),
    List(ConnectionLevel),
    AbstractType(AbstractTypeLevel),
    History(HistoryLevel),
    Kv(kv::Outcome),
    /// Its one record holds the result.
    Function(Result<Level, Box<ApiError>>),
    /// For each id: its variant, and its index among that variant's records.
    Nodes {
        places: Vec<Option<(usize, usize)>>,
        variants: Vec<Level>,
    },
}

/// Reads the root fields of a query, one after the other. `returned` has the outcome of each function among them.
pub(crate) async fn read_roots(
    resolver: &mut Resolver<'_>,
    roots: &[Selected<Root>],
    returned: Vec<Returned>,
) -> Result<Vec<RootLevel>, TransactionError> {
    let (mut levels, mut returned) = (Vec::with_capacity(roots.len()), returned.into_iter());
    for root in roots {
        levels.push(match &root.kind {
            Root::Function(plan) => resolver.call(plan, returned.next().expect("each function has run")).await?,
            other => resolver.root(other).await?,
        });
    }
    Ok(levels)
}

impl Resolver<'_> {
    async fn root(&mut self, root: &Root) -> Result<RootLevel, TransactionError> {
        let bound = self.bound;
        Ok(match root {
            Root::Typename(_) | Root::Introspection | Root::Write(_) => RootLevel::Plain,
            Root::Changes(_) => unreachable!("a change stream is read commit by commit"),
            Root::Function(_) => unreachable!("a function is read with its result"),
            Root::History(plan) => RootLevel::History(Box::pin(self.history(plan)).await?),
            Root::Kv(plan) => RootLevel::Kv(Box::pin(self.kv(plan)).await?),
            Root::Get { slot, .. } | Root::Node { slot, .. } | Root::Nodes { slot, .. } if bound.is_null(*slot) => {
                RootLevel::Unanswered
            }
            Root::Get { slot, record } => {
                bound.count(1.0)?;
                let mut found = self.reader.view.resolve(record.collection, bound.key(*slot)).await?;
                // A planted bug: a lookup that misses returns the next entry.
                if found.is_none() && mutant("absent-unique-lookup-finds-next") {
                    found = self.next_of(record.collection, bound.key(*slot)).await?;
                }
                let records = self
                    .reader
                    .records_unless_mutant(mutant("lookup-finds-hidden-record"), record.collection, found.as_slice())
                    .await?;
                let weights = Weights::shared(bound, records.len(), 1);
                RootLevel::Get(self.level(record, records, &weights).await?)
            }
            Root::List(connection) => {
                let began = self.reader.start_step();
                // Boxed, to keep the future of a lookup by key small.
                let selection = Box::pin(self.reader.read(bound.list(connection.slot))).await?;
                let weights = Weights::root(bound);
                self.count_selection(connection, &selection, &weights, 0)?;
                let level = Box::pin(self.connection(connection, selection, &weights)).await?;
                self.reader.record_step(connection, level.records.len(), began);
                RootLevel::List(level)
            }
            Root::AbstractType(abstract_type) => RootLevel::AbstractType(
                Box::pin(self.abstract_type(abstract_type, bound.abstract_type(abstract_type.slot))).await?,
            ),
            Root::Node { slot, variants } | Root::Nodes { slot, variants } => {
                self.nodes(bound.ids(*slot), variants).await?
            }
        })
    }

    /// The document of the next unique entry after a key, for a planted bug.
    async fn next_of(
        &mut self,
        collection: CollectionId,
        key: &RecordKey,
    ) -> Result<Option<DocumentId>, TransactionError> {
        let RecordKey::Unique(key) = key else { return Ok(None) };
        let index = IndexRef::new(key::index_id(key)?, collection);
        let range = KeyRange {
            start: key.clone(),
            end: KeyRange::prefix(&key::index(self.reader.view.database(), index.id)).end,
        };
        Ok(self.reader.view.ids_in_ranges(index, vec![range], 1).await?.concat().pop())
    }

    async fn nodes(
        &mut self,
        ids: &[Option<GlobalId>],
        variants: &[crate::plan::tree::RecordPlan],
    ) -> Result<RootLevel, TransactionError> {
        self.bound.count(ids.len() as f64)?;
        let mut levels = Vec::with_capacity(variants.len());
        for variant in variants {
            let own = |id: &Option<GlobalId>| id.filter(|id| id.collection == variant.collection).map(|id| id.document);
            let mut wanted: Vec<DocumentId> = ids.iter().filter_map(own).collect();
            wanted.sort_unstable();
            wanted.dedup();
            let records = self
                .reader
                .records_unless_mutant(mutant("lookup-finds-hidden-record"), variant.collection, &wanted)
                .await?;
            let pairs = ids.iter().filter_map(own).filter_map(|id| Some((0, place_of(&records, id)?)));
            let weights = Weights::root(self.bound).below(records.len(), pairs);
            levels.push(self.level(variant, records, &weights).await?);
        }
        let variant_of =
            |collection: CollectionId| variants.iter().position(|variant| variant.collection == collection);
        let place = |id: &Option<GlobalId>| {
            let id = (*id)?;
            let variant = variant_of(id.collection)?;
            Some((variant, levels[variant].place(id.document)?))
        };
        let places = ids.iter().map(place).collect();
        Ok(RootLevel::Nodes { places, variants: levels })
    }
}
