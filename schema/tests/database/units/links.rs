//! Whether the links of a record are removed one by one, or hidden by a tombstone.

use crate::fixtures::node::{DATABASE, TestNode, deadline, run};
use vivarium_catalog::input_path::InputPath;
use vivarium_consensus::Consistency;
use vivarium_schema::internals::{LINKS_EACH_MAX, LINKS_MAX, LinkIndexes, Removal, RemovalPlanner, TombstoneObstacle};
use vivarium_schema::view::View;
use vivarium_schema::{Code, TransactionError};
use vivarium_storage::{DocumentId, Space};

const SCHEMA: &str = "type Tag @collection { id: ID! name: String posts: [Post!]! @relation(inverse: \"tags\") }
    type Post @collection { id: ID! title: String tags: [Tag!]! @relation(inverse: \"posts\") }";

/// Plans the removal of a tag's links on a single node.
fn plan(planner: &mut RemovalPlanner, links: usize) -> Result<Removal, TransactionError> {
    run(async {
        let fixture = TestNode::open(SCHEMA).await;
        let mut transaction = fixture.node.begin(Consistency::Strong, deadline()).await?;
        let tags = fixture.collection("Tag");
        let indexes = LinkIndexes::of(tags.id, tags.field_named("posts").unwrap());
        let tag = DocumentId([9; 16]);
        let posts = (0..links as u128).map(|post| DocumentId(post.to_be_bytes()));
        for entry in posts.clone().flat_map(|post| indexes.entries(DATABASE, tag, post)) {
            transaction.put(Space::Index, entry.key, Vec::new());
        }
        let first = posts.take(LINKS_EACH_MAX + 1).collect();
        let mut view = View::new(&fixture.node, DATABASE, &fixture.catalog, &mut transaction);
        planner.plan(&mut view, indexes, tag, first, &InputPath::Root(&[])).await
    })
}

#[test]
fn the_cluster_is_asked_only_when_a_tombstone_is_due() {
    let mut planner = RemovalPlanner::default();
    assert!(matches!(plan(&mut planner, LINKS_EACH_MAX), Ok(Removal::OneByOne(_))));
    assert_eq!(planner.obstacle, None);
    assert_eq!(plan(&mut planner, LINKS_EACH_MAX + 1).unwrap(), Removal::Tombstone);
}

#[test]
fn with_outdated_nodes_links_are_removed_one_by_one_up_to_the_limit() {
    let obstacle = Some(Some(TombstoneObstacle::OutdatedNodes(vec![2, 5])));
    let mut planner = RemovalPlanner { removed: LINKS_MAX - 1_500, obstacle };
    assert!(matches!(plan(&mut planner, 1_500), Ok(Removal::OneByOne(all)) if all.len() == 1_500));
    let Err(TransactionError::Failed(failure)) = plan(&mut planner, 1_501) else {
        panic!("one link too many is refused")
    };
    assert_eq!(failure.code, Code::AffectedLimitExceeded);
    assert!(failure.message.contains("upgrade nodes 2, 5"), "{}", failure.message);
}
