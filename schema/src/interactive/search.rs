//! The search of texts in an interactive transaction.

use super::Interactive;
use crate::database::request::prepared_operation::binder;
use crate::plan::variables::Variables;
use crate::query::{Order, Reader, Select, SelectPlan, Window};
use crate::search::Search;
use crate::view::Statistics;
use crate::{ApiError, Code, Input, TransactionError};
use std::sync::Arc;
use vivarium_storage::runtime::BoxFuture;
use vivarium_storage::{CollectionId, DocumentId};

type Hits = Vec<(DocumentId, f64)>;

impl Interactive {
    /// The records and scores of `search: { text }`, the best first.
    ///
    /// # Errors
    /// As [`Interactive::scan`] and [`Interactive::next`]; `BAD_USER_INPUT` for a text that is too long.
    pub fn search<'f>(
        &'f mut self,
        collection: CollectionId,
        text: &'f str,
    ) -> BoxFuture<'f, Result<Hits, TransactionError>> {
        Box::pin(async move {
            match self.search_beginning(collection, text).await? {
                (hits, None) => Ok(hits),
                (_, Some(limit)) => {
                    Err(ApiError::new(Code::BadUserInput, format!("The text is too long: {limit}.")).into())
                }
            }
        })
    }

    /// The same for any text. If only its beginning was searched, it also returns the limit, as a clause.
    ///
    /// # Errors
    /// As [`Interactive::scan`] and [`Interactive::next`].
    pub fn search_beginning<'f>(
        &'f mut self,
        collection: CollectionId,
        text: &'f str,
    ) -> BoxFuture<'f, Result<(Hits, Option<String>), TransactionError>> {
        Box::pin(async move {
            let plan = self.plan_search(collection, text)?;
            self.database.note_use(&plan.indexes());
            let (deadline, memory_bytes_max) = (self.deadline, self.database.limits().memory_bytes_max);
            let hits = Reader::new(self.view(), deadline, memory_bytes_max).all_hits(&plan).await?;
            Ok((hits, plan.search.and_then(|plan| plan.search.exceeded_limit())))
        })
    }

    fn plan_search(&self, collection: CollectionId, text: &str) -> Result<SelectPlan, ApiError> {
        let collection = self.offering(collection, "list", |collection| collection.operations.list)?;
        if !collection.is_searchable(self.catalog()) {
            return Err(ApiError::new(Code::Forbidden, format!("You may not search {}.", collection.plural)));
        }
        let argument = Input::Object(vec![("text".to_owned(), Input::String(text.to_owned()))]);
        let search = Arc::new(Search::compile_each(self.catalog(), &[collection], &argument)?.remove(0));
        let (variables, statistics) = (Variables::default(), Statistics::of(self.database.node()));
        let binder = binder(&self.database, &self.caller, &variables, &statistics);
        let (order, all) = (Order::of_search(collection, None, &search), Select::new(collection, Window::first(0)));
        let plan = binder.planner.plan(Select { search: Some(search), order, ..all });
        if self.database.limits().refuse_scans {
            binder.warn_of_search(&plan.access_path, &collection.plural, &mut Vec::new())?;
        }
        Ok(plan)
    }
}
