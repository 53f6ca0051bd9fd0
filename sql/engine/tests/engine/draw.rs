//! Generates tables and well-typed queries from a seed. Every query has one correct result, whatever its plan.

#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Int,
    Numeric,
    Text,
    Bool,
    Time,
}

const KINDS: [Kind; 5] = [Kind::Int, Kind::Numeric, Kind::Text, Kind::Bool, Kind::Time];
/// The rows of the table `s`: enough for searches and joins to change their method while they run.
const LARGE_ROWS: usize = 220;

pub struct Draw {
    state: u64,
    /// The aliases that an expression may refer to. All relations have the same columns.
    visible: Vec<String>,
    aliases: usize,
}

impl Draw {
    pub fn new(seed: u64) -> Self {
        Self { state: seed, visible: Vec::new(), aliases: 0 }
    }

    pub fn tables(&mut self) -> String {
        let table = |name| {
            let count = if name == "s" { LARGE_ROWS } else { [3, 8, 20, 40][self.below(4)] };
            let row = |draw: &mut Self, id| {
                let is_spread = name == "s" && draw.below(8) > 0;
                let other = if is_spread { draw.below(count).to_string() } else { draw.literal(Kind::Int) };
                let kinds = [Kind::Int, Kind::Numeric, Kind::Text, Kind::Bool, Kind::Time];
                format!("({id}, {other}, {})", kinds.map(|kind| draw.literal(kind)).join(", "))
            };
            let rows: Vec<_> = (0..count).map(|id| row(self, id)).collect();
            let columns = "id int PRIMARY KEY, other_id int, i int, n numeric(8,2), t text, b bool, d timestamp";
            format!("CREATE TABLE {name} ({columns}); INSERT INTO {name} VALUES {};", rows.join(", "))
        };
        ["p", "q", "r", "s"].map(table).concat()
    }

    pub fn query(&mut self) -> String {
        (self.visible, self.aliases) = (Vec::new(), 0);
        let kinds = [self.kind(), self.kind()];
        let body = match self.below(7) {
            1 => self.searching(),
            0 => {
                let operator = self.pick(&["UNION", "UNION ALL", "EXCEPT", "EXCEPT ALL", "INTERSECT", "INTERSECT ALL"]);
                format!("{} {operator} {}", self.select(&kinds, 1), self.select(&kinds, 1))
            }
            _ => self.select(&kinds, 2),
        };
        match self.below(2) {
            0 => body,
            _ => format!("{body} ORDER BY 1{}, 2{}{}", self.direction(), self.direction(), self.limit()),
        }
    }

    /// Returns a query that reads one table for each row of another.
    fn searching(&mut self) -> String {
        let [outer, inner] = [(); 2].map(|()| self.pick(&["s", "s", "p", "q"]));
        self.visible = vec!["a".to_owned(), "b".to_owned()];
        let condition = format!("{}{}", self.link("a", "b"), self.more());
        let inner =
            format!("{inner} b{}", self.pick(&["", "", " JOIN r c ON c.i = b.i", " LEFT JOIN r c ON c.id = b.i"]));
        let rest = format!("FROM {inner} WHERE {condition}");
        match self.below(7) {
            0 => format!("SELECT id, i FROM {outer} a WHERE {}EXISTS (SELECT {rest})", self.pick(&["", "NOT "])),
            1 => format!(
                "SELECT id, (SELECT {} {rest}) FROM {outer} a",
                self.pick(&["count(*)", "max(b.id)", "sum(b.n)"])
            ),
            2 => format!("SELECT id, (SELECT b.i {rest} ORDER BY b.id{} LIMIT 1) FROM {outer} a", self.direction()),
            3 => format!("SELECT id, (a.i, a.b) IN (SELECT b.i, b.b {rest}) FROM {outer} a"),
            4 => format!("SELECT a.id, m FROM {outer} a, LATERAL (SELECT min(b.other_id) AS m {rest}) l"),
            5 => format!("SELECT a.id, sum(b.id) {} GROUP BY 1", rest.replacen("FROM", &format!("FROM {outer} a,"), 1)),
            _ => format!("SELECT a.id, sum(b.id) FROM {outer} a LEFT JOIN {} ON {condition} GROUP BY 1", &inner[..3]),
        }
    }

    /// Returns a condition by which the rows of `right` can be found for one of `left`. In a form, each `L`
    /// and `R` is some column of the two, `Y` one column of `left`, and `X` one of `right`.
    fn link(&mut self, left: &str, right: &str) -> String {
        let form = self.pick(&[
            "R = L",
            "L = R",
            "R + 1 = L",
            "R = L and R > L",
            "R = L and R <> L",
            "(R, R) = (L, L)",
            "R = any (array[L, L])",
            "X between Y and Y + 2",
            "X > Y - 3 and X < Y",
            "Y between X - 1 and X",
            "(R = L or R = L)",
            "(R = L or X between Y and Y + 1)",
            "((X = Y and R < 5) or (X = Y and L > 2 and R > 1))",
            "((X = Y and L = 1) or X = Y)",
        ]);
        let mut column = |alias: &str| format!("{alias}.{}", self.pick(&["id", "other_id", "i"]));
        let form = form.replace('X', &column(right)).replace('Y', &column(left));
        let piece = |c: char| match c {
            'L' => column(left),
            'R' => column(right),
            _ => c.to_string(),
        };
        form.chars().map(piece).collect()
    }

    fn more(&mut self) -> String {
        if self.below(3) == 0 { format!(" AND {}", self.expr(Kind::Bool, 1)) } else { String::new() }
    }

    fn select(&mut self, kinds: &[Kind], depth: usize) -> String {
        let outer = self.visible.len();
        let from = self.from(depth);
        let condition = match self.below(4) {
            0 => String::new(),
            1 if outer > 0 => {
                let (left, right) = (self.visible[outer - 1].clone(), self.visible[outer].clone());
                format!(" WHERE {} AND {}", self.link(&left, &right), self.expr(Kind::Bool, depth))
            }
            _ => format!(" WHERE {}", self.expr(Kind::Bool, depth)),
        };
        // An aggregate over only outer columns would belong to the outer query.
        let hidden: Vec<_> = self.visible.drain(..outer).collect();
        let (mut outputs, mut grouping): (Vec<_>, _) =
            (kinds.iter().map(|kind| self.expr(*kind, depth.min(1))).collect(), String::new());
        let last = kinds.len() - 1;
        match self.below(6) {
            0 | 1 => {
                outputs[last] = self.aggregate(kinds[last]);
                if last > 0 {
                    outputs[0] = self.column(kinds[0]);
                    grouping = format!(
                        " GROUP BY {}({}){}",
                        self.pick(&["", "", "ROLLUP "]),
                        outputs[0],
                        self.pick(&["", " HAVING count(*) > 1"])
                    );
                }
            }
            2 => outputs[last] = self.window(kinds[last]),
            _ => {}
        }
        self.visible = hidden;
        let distinct = self.pick(&["", "", "", "DISTINCT "]);
        // If a condition fixes the grouped column, PostgreSQL 15 takes a total for a duplicate of its group. 18 does not.
        let distinct = if grouping.contains("ROLLUP") && !condition.is_empty() { "" } else { distinct };
        // For the same reason it does not sort by that column, although the total has a null there.
        if grouping.contains("ROLLUP") && condition.contains(&format!("{} = ", outputs[0])) {
            grouping = grouping.replace("ROLLUP ", "");
        }
        format!("SELECT {distinct}{} FROM {from}{condition}{grouping}", outputs.join(", "))
    }

    fn from(&mut self, depth: usize) -> String {
        let mut from = self.relation(depth);
        for _ in 0..self.below(depth + 1) {
            let (left, earlier) = (self.column(Kind::Int), self.visible.last().unwrap().clone());
            let join = self.pick(&["JOIN", "JOIN", "LEFT JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN"]);
            let (relation, key) = (self.relation(depth), self.pick(&["id", "other_id", "i"]));
            let right = self.visible.last().unwrap().clone();
            // PostgreSQL needs an equality between the two sides of a full join.
            let on = match join {
                "FULL JOIN" => format!("{earlier}.other_id = {right}.{key}"),
                _ if self.below(3) == 0 => self.link(&earlier, &right),
                _ => format!("{left} = {right}.{key}"),
            };
            from += &format!(" {join} {relation} ON {on}{}", self.more());
        }
        from
    }

    fn relation(&mut self, depth: usize) -> String {
        self.aliases += 1;
        let (alias, table) = (format!("a{}", self.aliases), self.pick(&["p", "q", "r"]));
        let outer = std::mem::replace(&mut self.visible, vec![table.to_owned()]);
        let relation = match self.below(if depth > 0 { 8 } else { 5 }) {
            5 => format!("(SELECT * FROM {table} WHERE {})", self.expr(Kind::Bool, 1)),
            6 => format!(
                "(SELECT * FROM {table} ORDER BY {}{}, id{})",
                self.column(Kind::Int),
                self.direction(),
                self.limit()
            ),
            7 => format!("(SELECT * FROM {table} UNION ALL SELECT * FROM r)"),
            _ => table.to_owned(),
        };
        self.visible = outer;
        self.visible.push(alias.clone());
        format!("{relation} {alias}")
    }

    fn aggregate(&mut self, kind: Kind) -> String {
        let name = match kind {
            Kind::Int => self.pick(&["count(", "count(DISTINCT ", "sum(", "min(", "max("]),
            Kind::Numeric => self.pick(&["sum(", "sum(DISTINCT ", "avg(", "max("]),
            Kind::Bool => self.pick(&["bool_and(", "bool_or("]),
            Kind::Text | Kind::Time => self.pick(&["min(", "max("]),
        };
        let filter =
            if self.below(4) == 0 { format!(" FILTER (WHERE {})", self.column(Kind::Bool)) } else { String::new() };
        let call = format!("{name}{}){filter}", self.column(kind));
        if kind == Kind::Numeric { format!("round({call}, 2)") } else { call }
    }

    fn window(&mut self, kind: Kind) -> String {
        let call = match kind {
            Kind::Int if self.below(2) == 0 => self.pick(&["rank()", "dense_rank()", "count(*)"]).to_owned(),
            Kind::Bool => format!("bool_or({})", self.column(kind)),
            Kind::Int | Kind::Numeric if self.below(2) == 0 => format!("sum({})", self.column(kind)),
            _ => format!("{}({})", self.pick(&["min", "max"]), self.column(kind)),
        };
        let frame = self.pick(&[
            "",
            " RANGE BETWEEN 2 PRECEDING AND 1 FOLLOWING",
            " GROUPS BETWEEN 1 FOLLOWING AND 2 FOLLOWING",
            " RANGE BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING",
        ]);
        format!(
            "{call} OVER (PARTITION BY {} ORDER BY {}{}{frame})",
            self.column(Kind::Bool),
            self.column(Kind::Int),
            self.direction()
        )
    }

    /// In a form, `I`, `N`, `T`, `B` and `D` after `$` are operands of a kind, and `X` is one more kind.
    /// After `@` they are columns, after `#` literals, after `?` subqueries, and after `!` subqueries with an
    /// integer column first. `$=` is a comparison.
    fn expr(&mut self, kind: Kind, depth: usize) -> String {
        if depth == 0 || self.below(6) == 0 {
            return if self.below(4) == 0 { self.literal(kind) } else { self.column(kind) };
        }
        let any = [
            "coalesce($K, $K)",
            "nullif($K, $K)",
            "CASE WHEN $B THEN $K ELSE $K END",
            "CASE $X WHEN $X THEN $K END",
            "greatest($K, $K)",
            "(?K ORDER BY 1 LIMIT 1)",
        ];
        let forms: &[&str] = match kind {
            _ if self.below(6) == 0 => &any,
            Kind::Int => &[
                "$I + $I",
                "$I - $I",
                "$I * $I",
                "$I / nullif($I, 0)",
                "$I % 3",
                "abs($I)",
                "length($T)",
                "($N)::int",
                "strpos($T, $T)",
                "extract(dow FROM $D)::int",
            ],
            Kind::Numeric => {
                &["$N + $N", "$N - $I", "round($N * $N, 2)", "round($N / nullif($N, 0), 2)", "- $N", "$N % 1.25"]
            }
            Kind::Text => &[
                "$T || $T",
                "upper($T)",
                "substr($T, ($I)::int, 2)",
                "($X)::text",
                "replace($T, 'a', $T)",
                "left($T, ($I)::int)",
                "concat($X, $T)",
                "($N / 7)::text",
                "($D - $D)::text",
                "age($D, $D)::text",
            ],
            Kind::Time => {
                &["$D + $I * interval '1 month 7 hours'", "date_trunc('week', $D)", "$D - interval '1 day' / 7 * $I"]
            }
            Kind::Bool => &[
                "$B AND $B",
                "$B AND $B",
                "$B OR $B",
                "$B OR $B",
                "NOT $B",
                "NOT $B",
                "$X $= $X",
                "@X $= #X",
                "@X $= #X",
                "#X $= @X",
                "$I $= $N",
                "$X IS NULL",
                "@X IS NOT NULL",
                "$X IS DISTINCT FROM $X",
                "$B IS NOT TRUE",
                "@X IN (#X, #X, #X)",
                "$X NOT IN ($X, #X)",
                "@X BETWEEN #X AND #X",
                "@T LIKE 'a%'",
                "@T LIKE 'a_'",
                "$T NOT ILIKE '%B'",
                "@I = ANY (ARRAY[1, 2, #I])",
                "($I, $T) $= ($I, $T)",
                "(@I, @X) $= (#I, #X)",
                "(@I, @X) IN (!X)",
                "($I, $X) NOT IN (!X)",
                "EXISTS (?X)",
                "@X IN (?X)",
                "$X NOT IN (?X)",
                "$X $= ALL (?X)",
                "$X $= ANY (?X)",
            ],
        };
        let (mut text, mut form, other) = (String::new(), self.pick(forms).chars(), self.kind());
        while let Some(c) = form.next() {
            let operand = match "$@#?!".contains(c).then(|| form.next().unwrap()) {
                None => {
                    text.push(c);
                    continue;
                }
                Some('=') => {
                    text += self.pick(&["=", "=", "<>", "<", "<=", ">", ">="]);
                    continue;
                }
                Some('K') => kind,
                Some(letter) => "INTBD".find(letter).map_or(other, |at| KINDS[at]),
            };
            text += &match c {
                '$' => self.expr(operand, depth - 1),
                '@' => self.column(operand),
                '#' => self.literal(operand),
                '!' => self.select(&[Kind::Int, operand], depth - 1),
                _ => self.select(&[operand], depth - 1),
            };
        }
        format!("({text})")
    }

    fn column(&mut self, kind: Kind) -> String {
        let name = if kind == Kind::Int {
            self.pick(&["id", "other_id", "i"])
        } else {
            ["", "n", "t", "b", "d"][kind as usize]
        };
        let at = self.below(self.visible.len());
        format!("{}.{name}", self.visible[at])
    }

    fn literal(&mut self, kind: Kind) -> String {
        let ty = ["int", "numeric", "text", "bool", "timestamp"][kind as usize];
        let text = match kind {
            _ if self.below(7) == 0 => return format!("NULL::{ty}"),
            Kind::Int => (self.below(12) as i64 - 2).to_string(),
            Kind::Numeric => format!("{:.2}", (self.below(24) as f64 - 8.0) * 0.75),
            Kind::Text => self.pick(&["", "a", "ab", "aB", "abc", "b", "B", "é", "a b"]).to_owned(),
            Kind::Bool => self.pick(&["true", "false"]).to_owned(),
            Kind::Time => format!(
                "202{}-{} {}",
                3 + self.below(2),
                self.pick(&["01-31", "02-28", "03-01", "12-31"]),
                self.pick(&["00:00", "13:45:10.5"])
            ),
        };
        format!("'{text}'::{ty}")
    }

    fn direction(&mut self) -> &'static str {
        self.pick(&["", " DESC", " NULLS FIRST", " DESC NULLS LAST"])
    }

    fn limit(&mut self) -> &'static str {
        self.pick(&["", " LIMIT 1", " LIMIT 5", " LIMIT 3 OFFSET 2"])
    }

    fn kind(&mut self) -> Kind {
        KINDS[self.below(KINDS.len() + 2) % KINDS.len() * self.below(3).min(1)]
    }

    fn pick<'a>(&mut self, choices: &[&'a str]) -> &'a str {
        choices[self.below(choices.len())]
    }

    pub fn below(&mut self, end: usize) -> usize {
        self.state = self.state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.state >> 33) as usize % end
    }
}
