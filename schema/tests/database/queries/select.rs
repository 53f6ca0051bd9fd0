//! The query core used directly: selects are built from values, planned and read without a GraphQL document.

use crate::fixtures::node::{TestNode, deadline};
use crate::fixtures::server::run;
use crate::fixtures::writes::create;
use serde_json::json;
use vivarium_consensus::Consistency;
use vivarium_schema::catalog::{Collection, FieldKind};
use vivarium_schema::filter::{Criterion, Operator};
use vivarium_schema::query::{
    Aggregate, Order, Outputs, Planner, Reader, RelationPath, RequiredStatistics, Select, SelectPlan, Selection, Window,
};
use vivarium_schema::view::{Record, Statistics, View};
use vivarium_storage::key::Direction;
use vivarium_storage::{DocumentId, FieldId, Value};

const SCHEMA: &str = r#"
type Album @collection { id: ID! no: Int! @unique tracks: [Track!]! @relation(inverse: "album") }
type Track @collection { id: ID! no: Int! @unique genre: String! album: Album! @relation(inverse: "tracks") }
"#;

/// Albums 0 to 2 and tracks 0 to 11, four to an album. Even tracks are jazz, odd ones rock.
async fn music() -> (TestNode, Vec<DocumentId>) {
    let (fixture, mut albums) = (TestNode::open(SCHEMA).await, Vec::new());
    for no in 0..3 {
        albums.push(create(&fixture, "Album", json!({ "no": no })).await.unwrap());
    }
    for no in 0..12 {
        let genre = ["jazz", "rock"][no % 2];
        let track = json!({ "no": no, "genre": genre, "album": { "connect": { "no": no / 4 } } });
        create(&fixture, "Track", track).await.unwrap();
    }
    (fixture, albums)
}

async fn read(fixture: &TestNode, select: Select, parents: &[DocumentId]) -> (SelectPlan, Selection) {
    let (node, catalog, database) = (&fixture.node, &fixture.catalog, fixture.database);
    let statistics = &Statistics::of(node);
    let plan = Planner {
        catalog,
        database,
        statistics,
        gather_max: 100,
        lists_are_keys: false,
        refuses_scans: false,
        is_past: false,
        policy: None,
    }
    .plan(select);
    let mut transaction = node.begin(Consistency::Strong, deadline()).await.unwrap();
    let mut reader = Reader::new(View::new(node, database, catalog, &mut transaction), deadline(), 1 << 20);
    let selection =
        if parents.is_empty() { reader.read(&plan).await } else { reader.read_related(&plan, parents).await };
    (plan, selection.unwrap())
}

fn field(collection: &Collection, name: &str) -> FieldId {
    collection.field_named(name).unwrap().id
}

fn no(collection: &Collection, operator: Operator) -> Criterion {
    Criterion::Value(vec![field(collection, "no")], operator)
}

fn by_no(collection: &Collection, direction: Direction, window: Window) -> Select {
    Select {
        order: Order::by_fields(collection, &[(field(collection, "no"), direction)]),
        ..Select::new(collection, window)
    }
}

fn numbers(collection: &Collection, records: &[Record]) -> Vec<Value> {
    records.iter().map(|record| record.document().field(field(collection, "no")).to_value()).collect()
}

#[test]
fn a_range_is_read_in_index_order_and_continued_from_a_cursor() {
    run(async {
        let (fixture, _) = music().await;
        let tracks = fixture.collection("Track");
        let select = |window| Select {
            predicate: Some(no(tracks, Operator::Less(Value::Int(5))).compile(&fixture.catalog, tracks).unwrap()),
            outputs: Outputs { records: true, cursors: true, next: true, previous: true, total: true },
            ..by_no(tracks, Direction::Descending, window)
        };
        let (plan, first) = read(&fixture, select(Window::first(3)), &[]).await;
        assert!(plan.is_ordered());
        assert_eq!(plan.indexes(), [tracks.indexes.iter().find(|index| index.unique).unwrap().id]);
        assert_eq!(numbers(tracks, first.records(0)), [4, 3, 2].map(Value::Int));
        assert_eq!((first.page(0).previous, first.page(0).next, first.page(0).total), (false, true, 5));

        let cursor = first.cursors(0).last().unwrap();
        let (_, second) = read(&fixture, select(Window::first(3).after(cursor.clone())), &[]).await;
        assert_eq!(numbers(tracks, second.records(0)), [1, 0].map(Value::Int));
        assert_eq!((second.page(0).previous, second.page(0).next), (true, false));
        let (_, back) = read(&fixture, select(Window::last(1).offset(1).before(cursor)), &[]).await;
        assert_eq!(numbers(tracks, back.records(0)), [Value::Int(4)]);
    });
}

#[test]
fn combined_filters_keep_their_own_relations() {
    run(async {
        let (fixture, ids) = music().await;
        let (albums, tracks) = (fixture.collection("Album"), fixture.collection("Track"));
        let compile = |criterion: Criterion| criterion.compile(&fixture.catalog, tracks).unwrap();
        let of = |album| compile(Criterion::Related(vec![field(tracks, "album")], Box::new(album)));
        let late = no(tracks, Operator::Greater(Value::Int(7)));
        let has_late = Criterion::Related(vec![field(albums, "tracks")], Box::new(late));
        let others = compile(no(tracks, Operator::NotIn([9, 1, 9, 0].map(Value::Int).to_vec())));
        let predicate = Some(of(Criterion::Ids(vec![ids[0]])).or(of(has_late)).and(others));
        let (_, found) =
            read(&fixture, Select { predicate, ..by_no(tracks, Direction::Ascending, Window::first(20)) }, &[]).await;
        assert_eq!(numbers(tracks, found.records(0)), [2, 3, 8, 10, 11].map(Value::Int));
    });
}

#[test]
fn each_parent_gets_a_window_and_aggregates_over_all_its_records() {
    run(async {
        let (fixture, ids) = music().await;
        let (albums, tracks) = (fixture.collection("Album"), fixture.collection("Track"));
        let FieldKind::OneToMany { index, field, .. } = albums.field_named("tracks").unwrap().kind else { panic!() };
        let mut by_genre = Aggregate::grouped_by(&[tracks.field_named("genre").unwrap()], 10).unwrap();
        let sum = RequiredStatistics { sum: true, ..RequiredStatistics::default() };
        let no = by_genre.add(tracks.field_named("no").unwrap(), sum).unwrap();
        let select = Select {
            via: Some(RelationPath::Reference { index, field }),
            aggregates: vec![Aggregate::default(), by_genre],
            ..by_no(tracks, Direction::Descending, Window::first(1))
        };
        let (_, found) = read(&fixture, select, &[ids[2], ids[0], ids[2]]).await;
        for (parent, (last, jazz, rock)) in [(11, 18, 20), (3, 2, 4), (11, 18, 20)].into_iter().enumerate() {
            assert_eq!(numbers(tracks, found.records(parent)), [Value::Int(last)]);
            let rows: Vec<_> = found.aggregates(parent).collect();
            assert_eq!(rows[0][0].count, 4);
            let sums = rows[1].iter().map(|row| (row.keys[0].clone(), row.aggregations[no].sum().unwrap().to_value()));
            let expected =
                [("jazz", jazz), ("rock", rock)].map(|(genre, sum)| (Value::String(genre.into()), Value::Int(sum)));
            assert_eq!(sums.collect::<Vec<_>>(), expected);
        }
    });
}

#[test]
fn builders_refuse_what_a_field_does_not_support() {
    let catalog = vivarium_schema::sdl::declare(SCHEMA, None).unwrap();
    let tracks = catalog.collection_named("Track").unwrap();
    for criterion in [
        Criterion::Value(vec![field(tracks, "album")], Operator::IsNull(true)),
        no(tracks, Operator::Equal(Value::Null)),
        Criterion::Related(vec![field(tracks, "no")], Box::new(Criterion::Ids(Vec::new()))),
    ] {
        assert!(criterion.compile(&catalog, tracks).is_err(), "{criterion:?}");
    }
    let sum = RequiredStatistics { sum: true, ..RequiredStatistics::default() };
    assert!(Aggregate::default().add(tracks.field_named("genre").unwrap(), sum).is_none());
}
