// Kysely: its Migrator, which runs all pending migrations in one transaction under an advisory lock, and its query builder.

import assert from "node:assert/strict";
import { Kysely, PostgresDialect, sql } from "kysely";
import { jsonArrayFrom } from "kysely/helpers/postgres";
import { Migrator } from "kysely/migration";
import pg from "pg";
import { answersInGraphql, step, url } from "../steps.js";

const db = new Kysely({ dialect: new PostgresDialect({ pool: new pg.Pool({ connectionString: url }) }) });
const migrations = {};
const migrator = () => new Migrator({ db, provider: { getMigrations: async () => migrations } });

async function migrate() {
  const { error, results } = await migrator().migrateToLatest();
  if (error) throw error;
  return results.map((result) => result.migrationName);
}

async function columnsOf(name) {
  const table = (await db.introspection.getTables()).find((each) => each.name === name);
  return table?.columns.map((each) => `${each.name} ${each.dataType}${each.isAutoIncrementing ? " serial" : ""}`);
}

migrations["1_authors"] = {
  async up({ schema }) {
    await schema.createType("role").asEnum(["reader", "editor", "admin"]).execute();
    await schema
      .createTable("authors")
      .addColumn("id", "serial", (column) => column.primaryKey())
      .addColumn("email", "varchar(255)", (column) => column.notNull().unique())
      .addColumn("name", "varchar")
      .addColumn("role", sql`role`, (column) => column.notNull().defaultTo("reader"))
      .addColumn("created_at", "timestamp", (column) => column.notNull().defaultTo(sql`now()`))
      .execute();
  },
};
migrations["2_books"] = {
  async up({ schema }) {
    await schema
      .createTable("books")
      .addColumn("id", "uuid", (column) => column.primaryKey().defaultTo(sql`gen_random_uuid()`))
      .addColumn("title", "text", (column) => column.notNull())
      .addColumn("price", "numeric(10, 2)", (column) => column.check(sql`price >= 0`))
      .addColumn("details", "jsonb")
      .addColumn("author_id", "integer", (column) => column.notNull().references("authors.id").onDelete("cascade"))
      .execute();
    await schema.createIndex("books_author_id_index").on("books").column("author_id").execute();
  },
};

await step("two migrators race for the first migrations, and one runs them", async () => {
  assert.deepEqual((await Promise.all([migrate(), migrate()])).flat(), ["1_authors", "2_books"]);
});

await step("writes and reads", async () => {
  const authors = [{ email: "ann@example.com", name: "Ann", role: "admin" }, { email: "bob@example.com" }];
  const [ann, bob] = await db.insertInto("authors").values(authors).returning("id").execute();
  await db.transaction().execute(async (transaction) => {
    const books = [
      { title: "Ants", price: 9.999, details: { pages: 10 }, author_id: ann.id },
      { title: "Bees", price: 20, author_id: ann.id },
      { title: "Cats", price: 5, author_id: bob.id },
    ];
    await transaction.insertInto("books").values(books).execute();
  });
  await db
    .insertInto("authors")
    .values({ email: "bob@example.com", name: "Bob" })
    .onConflict((conflict) => conflict.column("email").doUpdateSet({ name: (row) => row.ref("excluded.name") }))
    .execute();
  const duplicate = db.insertInto("authors").values({ email: "ann@example.com" }).execute();
  await assert.rejects(duplicate, { code: "23505", constraint: "authors_email_key" });
  await db
    .with("cy", (query) => query.insertInto("authors").values({ email: "cy@example.com" }).returning("id"))
    .insertInto("books")
    .values((row) => ({ title: "Dogs", author_id: row.selectFrom("cy").select("id") }))
    .execute();
  assert.equal((await db.deleteFrom("authors").where("name", "is", null).executeTakeFirst()).numDeletedRows, 1n);
  const titles = (row) => row.selectFrom("books").select("title").whereRef("author_id", "=", "authors.id").orderBy("title");
  const shelves = db.selectFrom("authors").select((row) => ["name", jsonArrayFrom(titles(row)).as("books")]);
  assert.deepEqual(await shelves.orderBy("role").execute(), [
    { name: "Bob", books: [{ title: "Cats" }] },
    { name: "Ann", books: [{ title: "Ants" }, { title: "Bees" }] },
  ]);
  assert.deepEqual(await db.selectFrom("books").select((row) => row.fn.sum("price").as("sum")).execute(), [{ sum: "35.00" }]);
});

const BOOKS = ["id uuid", "title text", "price numeric", "facts jsonb", "author_id int4", "stock int4", "publisher_id int4"];

await step("a second migration, over rows", async () => {
  migrations["3_publishers"] = {
    async up(db) {
      await db.schema
        .createTable("publishers")
        .addColumn("id", "integer", (column) => column.primaryKey().generatedAlwaysAsIdentity())
        .addColumn("name", "text", (column) => column.notNull())
        .execute();
      const { id } = await db.insertInto("publishers").values({ name: "Acme" }).returning("id").executeTakeFirst();
      const books = db.schema.alterTable("books");
      await books.addColumn("stock", "integer", (column) => column.notNull().defaultTo(3)).execute();
      await books.addColumn("publisher_id", "integer").execute();
      await db.updateTable("books").set({ publisher_id: id }).execute();
      await books.alterColumn("publisher_id", (column) => column.setNotNull()).execute();
      await books.addForeignKeyConstraint("published_by", ["publisher_id"], "publishers", ["id"]).execute();
      await books.renameColumn("details", "facts").execute();
    },
  };
  assert.deepEqual(await migrate(), ["3_publishers"]);
  assert.deepEqual(await columnsOf("books"), BOOKS);
  assert.deepEqual(await columnsOf("authors"), ["id int4 serial", "email varchar", "name varchar", "role role", "created_at timestamp"]);
  await assert.rejects(db.deleteFrom("publishers").execute(), { code: "23503", constraint: "published_by" });
});

await step("a migration that fails is rolled back", async () => {
  migrations["4_fails"] = {
    async up(db) {
      await db.schema.alterTable("books").dropColumn("facts").execute();
      await db.schema.createTable("reviews").addColumn("id", "serial").execute();
      await db.updateTable("books").set({ stock: 0 }).execute();
      await db.schema.alterTable("books").addUniqueConstraint("one_each", ["author_id"]).execute();
    },
  };
  await assert.rejects(migrate(), { code: "23505" });
  delete migrations["4_fails"];
  assert.deepEqual([await columnsOf("books"), await columnsOf("reviews")], [BOOKS, undefined]);
  const ants = await db.selectFrom("books").select(["facts", "stock"]).where("title", "=", "Ants").execute();
  assert.deepEqual(ants, [{ facts: { pages: 10 }, stock: 3 }]);
});

await step("a third run finds nothing to change", async () => assert.deepEqual(await migrate(), []));

await answersInGraphql(`{ books(where: { title: { eq: "Cats" } }) { nodes { stock author { name } publisher { name } } } }`, {
  books: { nodes: [{ stock: 3, author: { name: "Bob" }, publisher: { name: "Acme" } }] },
});
await db.destroy();
