//! The interactive transaction of the shop, which its trigger must see like any mutation.

use super::interactive::{BLOCK_TIME_MAX, Block};
use std::borrow::Cow;
use vivarium_schema::interactive::Mode;
use vivarium_schema::write::Edit;
use vivarium_schema::{Database, Input, TransactionError};
use vivarium_storage::runtime::{now, sometimes};

/// Gives a drawn line a new label, in two statements.
///
/// # Errors
/// Those of the transaction, which is not run again.
pub async fn relabel_lines(database: &Database) -> Result<(), TransactionError> {
    let deadline = now() + BLOCK_TIME_MAX;
    let mut block = Block::begin(database, Mode::ReadWrite, deadline).await?;
    let (collection, _) = block.field("Line", "label");
    let lines = block.select(collection, Vec::new()).await?;
    let Some(line) = lines.get(block.draw(lines.len().max(1) as u64) as usize) else { return Ok(()) };
    for label in ["draft".to_owned(), block.draw(u64::MAX).to_string()] {
        let data = Input::Object([("label".to_owned(), Input::String(label))].into());
        block.open.update(collection, &[(line.id, Edit { data: Some(Cow::Owned(data)), ..Edit::default() })]).await?;
        block.pause().await?;
    }
    block.open.commit(None, deadline).await?;
    sometimes("a block fires a trigger");
    Ok(())
}
