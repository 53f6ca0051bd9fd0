//! A list that an index can serve reads a bounded number of rows, whatever the size of its collection, and has the records
//! that a scan and a sort would give. The bound is `limits.rows_read_max`, which the records of any of these lists exceed.

use crate::access::fixture::{App, Client, leaves};
use crate::fixtures::rng::Rng;
use serde_json::{Value, json};
use std::cmp::Ordering;
use vivarium_schema::access::Principal;
use vivarium_schema::plan::Limits;
use vivarium_schema::{GlobalId, Session};
use vivarium_storage::DocumentId;
use vivarium_storage::runtime::mutation_testing::{assert_killed, law_seeds};

const ROWS_READ_MAX: u64 = 600;
const QUERIES: u64 = 250;
const SCHEMA: &str = r#"
type User @collection @account(login: "name") { id: ID! name: String! @unique
  likes: [Team!]! @relation(inverse: "fans") shared: [Post!]! @relation(inverse: "readers") }
type Team @collection @access(to: [READ], role: "public") { id: ID! n: Int! @unique plan: Int! @index
  members: [Member!]! @relation(inverse: "team") fans: [User!]! @relation(inverse: "likes")
  posts: [Post!]! @relation(inverse: "team") }
type Member @collection { id: ID! user: User! team: Team! @relation(inverse: "members") }
type Post @collection @index(fields: ["team", "at"]) @index(fields: ["owner", "at"]) @index(fields: ["shop", "sale", "number"])
  @access(to: [READ], role: "member", where: { team: { members: { some: { user: { id: { eq: "$user.id" } } } } } })
  @access(to: [READ], role: "fan", where: { team: { fans: { some: { id: { eq: "$user.id" } } } } })
  @access(to: [READ], role: "owner", where: { owner: { id: { eq: "$user.id" } } })
  @access(to: [READ], role: "reader", where: { readers: { some: { id: { eq: "$user.id" } } } }) {
  id: ID! number: Int! @unique at: Int! @index shop: Int! sale: Int rank: Int! owner: User!
  team: Team! @relation(inverse: "posts") readers: [User!]! @relation(inverse: "shared") }"#;

struct Post {
    id: DocumentId,
    number: usize,
    at: usize,
    shop: usize,
    sale: Option<usize>,
    rank: usize,
    team: usize,
    is_own: bool,
    is_shared: bool,
}

impl Post {
    /// Ann's posts and those of her teams, 0 to 4, lie far from both ends of the order by `at`.
    fn new(number: usize, posts: usize, rng: &mut Rng) -> Post {
        let team = match (3 * number / posts, number % 2) {
            (1, 0) => 0,
            (1, _) => 1 + number / 2 % 4,
            _ => 5 + number % 5,
        };
        Post {
            id: DocumentId([0; 16]),
            number,
            at: number / 3,
            shop: rng.below(2),
            sale: (3 * number >= posts).then_some(number / 8),
            rank: rng.below(4),
            team,
            is_own: (3..5).contains(&(6 * number / posts)) && number % 4 < 2,
            is_shared: number % (posts / 6) == 7,
        }
    }

    fn input(&self) -> String {
        let Post { number, at, shop, rank, team, .. } = self;
        let (sale, owner) = (json!(self.sale), if self.is_own { "ann" } else { "bob" });
        let readers = if self.is_shared { r#"readers: { connect: [{ name: "ann" }] }"# } else { "" };
        format!(
            r#"{{ number: {number} at: {at} shop: {shop} sale: {sale} rank: {rank} {readers}
                team: {{ connect: {{ n: {team} }} }} owner: {{ connect: {{ name: "{owner}" }} }} }}"#
        )
    }

    fn value(&self, field: &str) -> Option<usize> {
        match field {
            "number" => Some(self.number),
            "at" => Some(self.at),
            "shop" => Some(self.shop),
            "rank" => Some(self.rank),
            _ => self.sale,
        }
    }
}

/// A kind of list.
struct Shape {
    /// Ann's roles; without any, an admin asks.
    roles: &'static [&'static str],
    /// It is the list of team 0.
    is_nested: bool,
    filter: &'static str,
    /// The field that an index has in order.
    sorted: &'static str,
    has: fn(&Post) -> bool,
}

const fn ruled(roles: &'static [&'static str], has: fn(&Post) -> bool) -> Shape {
    Shape { roles, is_nested: false, filter: "", sorted: "at", has }
}

const fn filtered(filter: &'static str, sorted: &'static str, has: fn(&Post) -> bool) -> Shape {
    Shape { roles: &[], is_nested: false, filter, sorted, has }
}

const SHAPES: [Shape; 15] = [
    ruled(&["member"], |post| post.team < 5),
    ruled(&["fan"], |post| post.team < 3),
    ruled(&["owner"], |post| post.is_own),
    ruled(&["member", "owner"], |post| post.team < 5 || post.is_own),
    ruled(&["owner", "reader"], |post| post.is_own || post.is_shared),
    Shape { filter: "team: { n: { eq: 0 } }", ..ruled(&["member"], |post| post.team == 0) },
    Shape { is_nested: true, ..ruled(&[], |post| post.team == 0) },
    Shape { is_nested: true, ..ruled(&["member"], |post| post.team == 0) },
    filtered("", "at", |_| true),
    filtered("team: { plan: { eq: 0 } }", "at", |post| post.team < 5),
    filtered("team: { n: { in: [0, 3, 4] } }", "at", |post| [0, 3, 4].contains(&post.team)),
    filtered(r#"team: { members: { some: { user: { name: { eq: "ann" } } } } }"#, "at", |post| post.team < 5),
    filtered(r#"or: [{ team: { n: { lt: 2 } } }, { owner: { name: { eq: "ann" } } }]"#, "at", |post| {
        post.team < 2 || post.is_own
    }),
    filtered("shop: { eq: 1 } sale: { isNull: false }", "sale", |post| post.shop == 1 && post.sale.is_some()),
    filtered("shop: { in: [0, 1] } sale: { gte: 0 }", "sale", |post| post.sale.is_some()),
];

/// Sort keys, each with whether it descends. The id follows, in the direction of the first.
struct Order(Vec<(&'static str, bool)>);

impl Order {
    fn draw(first: &'static str, rng: &mut Rng) -> Order {
        let second = rng.percent(40).then(|| (*rng.pick(&["number", "rank"]), rng.percent(50)));
        Order([(first, rng.percent(50))].into_iter().chain(second).collect())
    }

    fn text(&self) -> String {
        let key =
            |(field, descends): &(&str, bool)| format!("{{ {field}: {} }}", if *descends { "DESC" } else { "ASC" });
        format!("orderBy: [{}]", String::from_iter(self.0.iter().map(key)))
    }

    fn compare(&self, one: &Post, other: &Post) -> Ordering {
        let turned = |order: Ordering, descends: bool| if descends { order.reverse() } else { order };
        let mut keys =
            self.0.iter().map(|(field, descends)| turned(one.value(field).cmp(&other.value(field)), *descends));
        keys.find(|order| order.is_ne()).unwrap_or(turned(one.id.cmp(&other.id), self.0[0].1))
    }
}

/// All reads count, also those of abandoned access paths.
fn bounded(rows_read_max: u64) -> Limits {
    Limits { rows_read_max, speculative_rows_max: 0, ..Limits::default() }
}

struct World {
    app: App,
    posts: Vec<Post>,
}

impl World {
    fn new(count: usize, rng: &mut Rng) -> World {
        let app = App::with(SCHEMA, bounded(ROWS_READ_MAX));
        let mut posts = Vec::from_iter((0..count).map(|number| Post::new(number, count, rng)));
        let admin = app.admin();
        let teams = String::from_iter((0..10).map(|n| format!("{{ n: {n} plan: {} }}", n / 5)));
        admin.write(&format!("createTeams(data: [{teams}])"));
        admin.write(
            r#"createUsers(data: [{ name: "bob" } { name: "ann" likes: { connect: [{ n: 0 } { n: 1 } { n: 2 }] } }])"#,
        );
        // Teams grow with the posts, and Ann joins last.
        for (user, times) in [("bob", count / 40), ("ann", 1)] {
            let member =
                |n| format!(r#"{{ user: {{ connect: {{ name: "{user}" }} }} team: {{ connect: {{ n: {n} }} }} }}"#);
            for members in Vec::from_iter((0..5 * times).map(|at| member(at % 5))).chunks(40) {
                admin.write(&format!("createMembers(data: [{}])", members.concat()));
            }
        }
        let mut inputs = Vec::from_iter(posts.iter().map(Post::input));
        rng.shuffle(&mut inputs);
        inputs.chunks(40).for_each(|inputs| admin.write(&format!("createPosts(data: [{}])", inputs.concat())));
        for posts in posts.chunks_mut(100) {
            let list = format!("where: {{ number: {{ gte: {} }} }} orderBy: {{ number: ASC }}", posts[0].number);
            let ids = admin.values(&format!("{{ posts({list} first: 100) {{ nodes {{ id }} }} }}"));
            for (post, id) in posts.iter_mut().zip(ids.split(' ')) {
                post.id = GlobalId::parse(id).unwrap().document;
            }
        }
        World { app, posts }
    }

    fn client(&self, roles: &[&str]) -> Client<'_> {
        let mut client = self.app.admin();
        if !roles.is_empty() {
            let id = client.values(r#"{ user(by: { name: "ann" }) { id } }"#);
            let (roles, user) =
                (roles.iter().map(ToString::to_string).collect(), GlobalId::parse(&id).unwrap().document);
            client.session = Session::assume(Principal { roles, user: Some(user), claims: None, name: id });
        }
        client
    }

    /// Asks for a list of the shape, with further conditions and arguments.
    fn ask(&self, shape: &Shape, conditions: &str, arguments: &str, selection: &str) -> (Value, String) {
        let list = format!("posts(where: {{ {} {conditions} }} {arguments}) {{ {selection} }}", shape.filter);
        let query =
            if shape.is_nested { format!("{{ team(by: {{ n: 0 }}) {{ {list} }} }}") } else { format!("{{ {list} }}") };
        let client = self.client(shape.roles).with_diagnostics();
        let mut answer = client.ask(&query);
        let story = format!("{:?} {query}", shape.roles);
        assert!(
            answer["errors"].is_null(),
            "{story}\n{}\n{}",
            answer["errors"],
            client.explain(&query).unwrap_or_default()
        );
        let parent = if shape.is_nested { &mut answer["data"]["team"] } else { &mut answer["data"] };
        (parent["posts"].take(), story)
    }

    /// The cursor of a post, which need not be in the list.
    fn cursor(&self, post: &Post, order: &Order) -> String {
        let list = format!("where: {{ number: {{ eq: {} }} }} {}", post.number, order.text());
        self.app.admin().values(&format!("{{ posts({list}) {{ edges {{ cursor }} }} }}"))
    }

    fn check_page(&self, shape: &Shape, rng: &mut Rng) {
        let (order, is_ranked) = (Order::draw(shape.sorted, rng), rng.percent(30));
        let mut list =
            Vec::from_iter(self.posts.iter().filter(|post| (shape.has)(post) && (!is_ranked || post.rank > 0)));
        list.sort_by(|one, other| order.compare(one, other));
        let (count, offset, is_backward) = (rng.below(6), rng.below(3), rng.percent(50));
        let mut arguments = format!("{} offset: {offset} ", order.text());
        arguments += &format!("{}: {count}", if is_backward { "last" } else { "first" });
        let (mut start, mut end, near) = (0, list.len(), rng.below(self.posts.len() - 12));
        if rng.percent(50) {
            let after = &self.posts[near + rng.below(12)];
            start = list.partition_point(|post| order.compare(post, after).is_le());
            arguments += &format!(" after: {:?}", self.cursor(after, &order));
        }
        if rng.percent(50) {
            let before = &self.posts[near + rng.below(12)];
            end = list.partition_point(|post| order.compare(post, before).is_lt()).max(start);
            arguments += &format!(" before: {:?}", self.cursor(before, &order));
        }
        if is_backward {
            end = end.saturating_sub(offset).max(start);
            start = end.saturating_sub(count).max(start);
        } else {
            start = (start + offset).min(end);
            end = (start + count).min(end);
        }
        let expected = json!({
            "nodes": Vec::from_iter(list[start..end].iter().map(|post| json!({ "number": post.number }))),
            "pageInfo": { "hasPreviousPage": start > 0, "hasNextPage": end < list.len() },
        });
        let conditions = if is_ranked { "rank: { gt: 0 }" } else { "" };
        let (found, story) =
            self.ask(shape, conditions, &arguments, "nodes { number } pageInfo { hasPreviousPage hasNextPage }");
        assert_eq!(found, expected, "{story}");
    }

    /// A count reads what it counts, so its range is short.
    fn check_count(&self, shape: &Shape, rng: &mut Rng) {
        let (field, order) = (shape.sorted, Order::draw(shape.sorted, rng));
        let least = rng.pick(&self.posts).value(field).unwrap_or(0);
        let range = format!("and: [{{ {field}: {{ gte: {least} }} }} {{ {field}: {{ lt: {} }} }}]", least + 3);
        let is_within = |post: &&Post| post.value(field).is_some_and(|value| (least..least + 3).contains(&value));
        let count = self.posts.iter().filter(is_within).filter(|post| (shape.has)(post)).count();
        let (found, story) = self.ask(shape, &range, &order.text(), "totalCount aggregate { count }");
        assert_eq!(leaves(&found), [count.to_string(), count.to_string()], "{story}");
    }

    fn check_extremes(&self, shape: &Shape) {
        let field = shape.sorted;
        let values = || self.posts.iter().filter(|post| (shape.has)(post)).filter_map(|post| post.value(field));
        let (found, story) = self.ask(shape, "", "first: 1", &format!("aggregate {{ {field} {{ min max }} }}"));
        assert_eq!(found["aggregate"][field], json!({ "min": values().min(), "max": values().max() }), "{story}");
    }
}

fn check(seed: u64, posts: usize) {
    let mut rng = Rng::new(seed);
    let world = World::new(posts, &mut rng);
    SHAPES.iter().for_each(|shape| world.check_extremes(shape));
    world.check_extremes(&filtered("shop: { eq: 0 }", "sale", |post| post.shop == 0));
    let with_posts = "{ teams(where: { n: { eq: 0 } posts: { some: {} } }) { nodes { n } } }";
    assert_eq!([&["member"][..], &[]].map(|roles| world.client(roles).values(with_posts)), ["0", "0"]);
    for _ in 0..QUERIES {
        let shape = rng.pick(&SHAPES);
        if rng.percent(15) { world.check_count(shape, &mut rng) } else { world.check_page(shape, &mut rng) }
    }
}

#[test]
fn a_list_that_an_index_serves_reads_few_rows() {
    law_seeds(1, QUERIES).for_each(|seed| check(seed, 2_400));
}

#[test]
#[ignore = "make long"]
fn long_ten_times_the_records_need_no_more_rows() {
    law_seeds(1, QUERIES).for_each(|seed| check(seed, 24_000));
}

const ORGANISATIONS: &str = r#"
type User @collection @account(login: "name") { id: ID! name: String! @unique }
type Org @collection { id: ID! owner: User! }
type Member @collection { id: ID! user: User! team: Team! @relation(inverse: "members") }
type Team @collection { id: ID! org: Org! members: [Member!]! @relation(inverse: "team") }
type Project @collection { id: ID! n: Int! @unique team: Team! }
type Issue @collection
  @access(to: [READ], role: "owner", where: { project: { team: { org: { owner: { id: { eq: "$user.id" } } } } } })
  @access(to: [READ], role: "member", where: { project: { team: { members: { some: { user: { id: { eq: "$user.id" } } } } } } })
  @access(to: [READ], role: "either", where: { project: { team: { or: [{ org: { owner: { id: { eq: "$user.id" } } } }
    { members: { some: { user: { id: { eq: "$user.id" } } } } }] } } }) {
  id: ID! n: Int! @index rank: Int! open: Boolean! @index project: Project! }"#;

#[test]
fn a_rule_over_several_relations_reads_few_records_of_others() {
    let app = App::with(ORGANISATIONS, bounded(2 * ROWS_READ_MAX));
    let world = World { app, posts: Vec::new() };
    let admin = world.app.admin();
    admin.write(r#"createUsers(data: [{ name: "ann" } { name: "bob" }])"#);
    for (n, (owner, member)) in [("bob", "bob"), ("ann", "bob"), ("bob", "ann")].into_iter().enumerate() {
        admin.write(&format!(
            r#"createProject(data: {{ n: {n} team: {{ create: {{ org: {{ create: {{ owner: {{ connect: {{ name: "{owner}" }} }} }} }}
                members: {{ create: [{{ user: {{ connect: {{ name: "{member}" }} }} }}] }} }} }} }})"#
        ));
    }
    let project = |n: usize| if (1_500..1_520).contains(&n) { 1 + n % 2 } else { 0 };
    let issue = |n| format!("{{ n: {n} rank: {n} open: true project: {{ connect: {{ n: {} }} }} }}", project(n));
    for issues in Vec::from_iter((0..3_000).map(issue)).chunks(100) {
        admin.write(&format!("createIssues(data: [{}])", issues.concat()));
    }
    for (roles, newest, count) in [
        (&["owner"][..], "1518 1516", "10"),
        (&["member"], "1519 1517", "10"),
        (&["either"], "1519 1518", "20"),
        (&["owner", "member"], "1519 1518", "20"),
    ] {
        let client = world.client(roles);
        for filter in ["", "where: { open: { eq: true } }", "where: { n: { gt: 5 } }"] {
            let list = |arguments: &str, selection: &str| {
                client.values(&format!("{{ issues({filter} {arguments}) {{ {selection} }} }}"))
            };
            for order in ["{ n: DESC }", "{ rank: DESC }", "[{ n: DESC } { rank: ASC }]"] {
                assert_eq!(
                    list(&format!("orderBy: {order} first: 2"), "nodes { n }"),
                    newest,
                    "{roles:?} {filter} {order}"
                );
            }
            assert_eq!(list("first: 30", "nodes { n }").split(' ').count().to_string(), count, "{roles:?} {filter}");
            assert_eq!(list("first: 1", "totalCount"), count, "{roles:?} {filter}");
        }
    }
}

#[test]
#[ignore = "make mutants"]
fn planted_bugs_are_detected() {
    for bug in [
        "selected-streams-are-not-merged",
        "merge-reads-each-stream-once",
        "ties-keep-the-order-of-the-index",
        "page-ends-within-ties",
        "nested-lists-are-read-whole",
        "end-of-index-may-be-null",
    ] {
        assert_killed(bug, "properties::bounded_plans::a_list_that_an_index_serves_reads_few_rows");
    }
    for bug in ["nested-subquery-scans", "sparse-read-never-gives-way"] {
        assert_killed(bug, "properties::bounded_plans::a_rule_over_several_relations_reads_few_records_of_others");
    }
}
