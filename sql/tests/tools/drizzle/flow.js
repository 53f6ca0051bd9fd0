// Drizzle: the migrations that drizzle-kit generates, the migrator, queries, and drizzle-kit's push and pull.

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { cosineDistance, desc, eq, gt, innerProduct, l1Distance, l2Distance, sql, sum } from "drizzle-orm";
import { drizzle } from "drizzle-orm/node-postgres";
import { migrate } from "drizzle-orm/node-postgres/migrator";
import { answersInGraphql, command, step, url } from "../steps.js";

const migrationsFolder = "work/migrations";
const kit = (...args) => command("drizzle-kit", [...args, "--dialect=postgresql"]);
const generate = (...args) => kit("generate", "--schema=schema.js", `--out=${migrationsFolder}`, ...args);
const push = (schema = "schema.js") => kit("push", `--schema=${schema}`, `--url=${url}`, "--verbose");

async function open(version) {
  process.env.SCHEMA_VERSION = version;
  const schema = await import(`./schema.js?${version}`);
  return { ...schema, db: drizzle(url, { schema }) };
}

let { db, authors, books, tags, publishers } = await open(1);

await step("a first migration", async () => {
  generate();
  await migrate(db, { migrationsFolder });
});

await step("writes and reads", async () => {
  const [ann, bob] = await db.insert(authors).values([{ email: "ann@example.com", name: "Ann", role: "admin" }, { email: "bob@example.com" }]).returning();
  await db.transaction(async (transaction) => {
    const rows = [
      { title: "Ants", price: "9.999", details: { pages: 10 }, authorId: ann.id },
      { title: "Bees", price: "20", authorId: ann.id },
      { title: "Cats", price: "5", authorId: bob.id },
    ];
    const [ants] = await transaction.insert(books).values(rows).returning({ id: books.id });
    await transaction.insert(tags).values({ bookId: ants.id, label: "small" });
  });
  await db.insert(authors).values({ email: bob.email }).onConflictDoUpdate({ target: authors.email, set: { name: "Bob" } });
  await assert.rejects(db.insert(authors).values({ email: ann.email }), (error) => error.cause.constraint === "authors_email_unique");
  const cheapest = db.$with("cheapest").as(db.select({ price: sql`min(${books.price})`.as("price") }).from(books));
  await db.with(cheapest).update(books).set({ price: sql`${books.price} + 1` }).where(eq(books.price, sql`(select * from ${cheapest})`));
  const titles = { columns: { title: true }, orderBy: books.title };
  assert.deepEqual(await db.query.authors.findMany({ columns: { name: true }, with: { books: titles }, orderBy: desc(authors.role) }), [
    { name: "Ann", books: [{ title: "Ants" }, { title: "Bees" }] },
    { name: "Bob", books: [{ title: "Cats" }] },
  ]);
  assert.deepEqual(await db.select({ sum: sum(books.price) }).from(books), [{ sum: "36.00" }]);
});

await step("a second migration, over rows", async () => {
  await db.$client.end();
  ({ db, authors, books, tags, publishers } = await open(2));
  generate();
  await migrate(db, { migrationsFolder });
  const [acme] = await db.insert(publishers).values({ name: "Acme" }).returning();
  await db.update(books).set({ publisherId: acme.id });
});

await step("a migration that fails is rolled back", async () => {
  generate("--custom", "--name=fails");
  const statements = [`ALTER TABLE books DROP COLUMN details`, `DROP TABLE tags`, `UPDATE books SET price = -1`];
  writeFileSync(`${migrationsFolder}/0002_fails.sql`, statements.join(";--> statement-breakpoint\n"));
  await assert.rejects(migrate(db, { migrationsFolder }), (error) => error.cause.constraint === "books_price");
  assert.deepEqual(await db.select({ details: books.details }).from(books).innerJoin(tags, eq(tags.bookId, books.id)), [{ details: { pages: 10 } }]);
  assert.deepEqual((await db.execute(sql`SELECT count(*) FROM drizzle.__drizzle_migrations`)).rows, [{ count: "2" }]);
});

await step("a third run finds nothing to change", () => assert.match(push(), /No changes detected/));

await step("push restores what is missing, and pull reads it", async () => {
  await db.execute(sql`DROP TABLE tags; DROP INDEX books_author`);
  assert.match(push(), /Changes applied/);
  assert.match(push(), /No changes detected/);
  kit("pull", `--url=${url}`, "--out=work/pulled");
  assert.match(readFileSync("work/pulled/schema.ts", "utf8"), /index\("books_author"\)/);
});

await step("vectors, and their indexes", async () => {
  const isPostgres = process.env.GRAPHQL_URL === "";
  if (isPostgres && (await db.execute(sql`SELECT FROM pg_available_extensions WHERE name = 'vector'`)).rowCount === 0) {
    return console.log("    left out: this PostgreSQL has no pgvector");
  }
  const { guides } = await import("./vectors.js");
  await db.execute(sql`CREATE EXTENSION vector; CREATE EXTENSION pg_trgm`);
  assert.match(push("vectors.js"), /Changes applied/);
  assert.match(push("vectors.js"), /No changes detected/);
  const vectors = { north: [0, 2, 0], "north-east": [3, 4, 0], east: [1, 0, 0], unknown: null };
  await db.insert(guides).values(Object.entries(vectors).map(([title, embedding]) => ({ title, embedding, small: embedding })));
  const similarity = sql`1 - (${cosineDistance(guides.embedding, [0, 1, 0])})`;
  const similar = db.select({ title: guides.title, similarity }).from(guides).where(gt(similarity, 0.5));
  assert.deepEqual(await similar.orderBy((row) => desc(row.similarity)).limit(4), [
    { title: "north", similarity: 1 },
    { title: "north-east", similarity: 0.8 },
  ]);
  const first = async (distance) => (await db.select().from(guides).orderBy(distance).limit(1))[0].small;
  assert.deepEqual(await first(l2Distance(guides.small, [1, 1, 0])), vectors.east);
  assert.deepEqual(await first(l1Distance(guides.embedding, [0, 3, 0])), vectors.north);
  assert.deepEqual(await first(innerProduct(guides.embedding, [1, 1, 0])), vectors["north-east"]);
});

await answersInGraphql(`{ books(where: { title: { eq: "Cats" } }) { nodes { stock author { name } publisher { name } } } }`, {
  books: { nodes: [{ stock: 3, author: { name: "Bob" }, publisher: { name: "Acme" } }] },
});
await db.$client.end();
