//! Whether the links of a record are removed one by one, or hidden by a tombstone.

use crate::fixtures::node::{DATABASE, TestNode, deadline, run};
use vivarium_catalog::input_path::InputPath;
use vivarium_consensus::Consistency;
use vivarium_schema::TransactionError;
use vivarium_schema::internals::{LINKS_EACH_MAX, LINKS_MAX, LinkIndexes, Removal, RemovalPlanner};
use vivarium_schema::view::View;
use vivarium_storage::DocumentId;

const SCHEMA: &str = "type Tag @collection { id: ID! name: String posts: [Post!]! @relation(inverse: \"tags\") }
    type Post @collection { id: ID! title: String tags: [Tag!]! @relation(inverse: \"posts\") }";

/// Plans the removal of a tag's links on a single node.
fn plan(planner: &RemovalPlanner, links: usize) -> Result<Removal, TransactionError> {
    run(async {
        let fixture = TestNode::open(SCHEMA).await;
        let mut transaction = fixture.node.begin(Consistency::Strong, deadline()).await?;
        let tags = fixture.collection("Tag");
        let indexes = LinkIndexes::of(tags.id, tags.field_named("posts").unwrap());
        let tag = DocumentId([9; 16]);
        let posts = (0..links as u128).map(|post| DocumentId(post.to_be_bytes()));
        let first = posts.take(LINKS_EACH_MAX + 1).collect();
        let view = View::new(&fixture.node, DATABASE, &fixture.catalog, &mut transaction);
        planner.plan(&view, indexes, tag, first, &InputPath::Root(&[]))
    })
}

#[test]
fn a_tombstone_hides_many_links_of_one_record_or_of_one_write() {
    let planner = RemovalPlanner::default();
    assert!(matches!(plan(&planner, LINKS_EACH_MAX), Ok(Removal::OneByOne(_))));
    assert_eq!(plan(&planner, LINKS_EACH_MAX + 1).unwrap(), Removal::Tombstone);
    assert_eq!(plan(&RemovalPlanner { removed: LINKS_MAX + 1 }, 1).unwrap(), Removal::Tombstone);
}
