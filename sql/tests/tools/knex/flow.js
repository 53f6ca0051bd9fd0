// Knex: its migrator, which runs a batch of migrations in one transaction, its schema builder and its query builder.

import assert from "node:assert/strict";
import connect from "knex";
import { answersInGraphql, step, url } from "../steps.js";

const migrations = {};
const migrationSource = {
  getMigrations: async () => Object.keys(migrations),
  getMigrationName: (name) => name,
  getMigration: async (name) => ({ down: async () => {}, ...migrations[name] }),
};
const knex = connect({ client: "pg", connection: url, migrations: { migrationSource }, log: { warn() {}, error() {} } });
const migrate = async () => (await knex.migrate.latest())[1];

migrations["1_authors"] = {
  up: ({ schema }) =>
    schema.createTable("authors", (table) => {
      table.increments();
      table.string("email").notNullable().unique();
      table.string("name", 50).comment("As on the cover");
      table.enu("role", ["reader", "editor", "admin"]).notNullable().defaultTo("reader");
      table.timestamps(true, true);
    }),
};
migrations["2_books"] = {
  up: (knex) =>
    knex.schema.createTable("books", (table) => {
      table.uuid("id").primary().defaultTo(knex.fn.uuid());
      table.string("title").notNullable().index();
      table.decimal("price", 10, 2);
      table.enu("cover", ["soft", "hard"], { useNative: true, enumName: "cover" });
      table.jsonb("details");
      table.integer("author_id").unsigned().notNullable().references("authors.id").onDelete("CASCADE");
    }),
};

await step("the first migrations", async () => assert.deepEqual(await migrate(), ["1_authors", "2_books"]));

await step("writes and reads", async () => {
  await knex("authors").insert({ email: "seed@example.com" });
  await knex.raw("TRUNCATE authors RESTART IDENTITY CASCADE");
  await knex("books").truncate();
  const authors = [{ email: "ann@example.com", name: "Ann", role: "admin" }, { email: "bob@example.com" }];
  assert.deepEqual(await knex("authors").insert(authors, ["id"]), [{ id: 1 }, { id: 2 }]);
  await knex.transaction(async (transaction) => {
    await transaction("books").insert([
      { title: "Ants", price: 9.999, cover: "hard", details: { pages: 10 }, author_id: 1 },
      { title: "Bees", price: 20, cover: "soft", author_id: 1 },
      { title: "Cats", price: 5, author_id: 2 },
    ]);
    await assert.rejects(transaction.transaction((inner) => inner("books").insert({ title: "Lost", author_id: 9 })), { code: "23503" });
  });
  await knex("authors").insert({ email: "bob@example.com", name: "Bob" }).onConflict("email").merge();
  await assert.rejects(knex("authors").insert({ email: "cy@example.com", role: "king" }), { code: "23514", constraint: "authors_role_check" });
  const cheap = knex("books").select("id").where("price", "<", 6);
  assert.equal(await knex.with("cheap", cheap).from("books").whereIn("id", knex("cheap").select("id")).increment("price", 1), 1);
  const sums = knex("authors").join("books", "authors.id", "author_id").select("name").sum("price").groupBy("name").orderBy("name");
  assert.deepEqual(await sums, [{ name: "Ann", sum: "30.00" }, { name: "Bob", sum: "6.00" }]);
  assert.deepEqual(await knex("books").orderBy("cover").pluck("title"), ["Bees", "Ants", "Cats"]);
});

await step("a second migration, over rows, and its way back", async () => {
  migrations["3_publishers"] = {
    async up(knex) {
      await knex.schema.createTable("publishers", (table) => {
        table.bigIncrements();
        table.text("name").notNullable();
      });
      const [{ id }] = await knex("publishers").insert({ name: "Acme" }, ["id"]);
      await knex.schema.alterTable("books", (table) => {
        table.integer("stock").notNullable().defaultTo(3);
        table.bigInteger("publisher_id").references("publishers.id").onDelete("SET NULL");
        table.unique(["author_id", "title"]);
      });
      await knex("books").update({ publisher_id: id });
      await knex.schema.alterTable("authors", (table) => table.string("name", 100).notNullable().alter());
    },
    async down(knex) {
      await knex.schema.alterTable("books", (table) => {
        table.dropUnique(["author_id", "title"]);
        table.dropForeign("publisher_id");
        table.dropColumns("stock", "publisher_id");
      });
      await knex.schema.dropTable("publishers");
    },
  };
  assert.deepEqual(await migrate(), ["3_publishers"]);
  await knex.migrate.rollback();
  assert.equal(await knex.schema.hasColumn("books", "stock"), false);
  assert.deepEqual(await migrate(), ["3_publishers"]);
  const name = { type: "character varying", maxLength: 100, nullable: false, defaultValue: null };
  assert.deepEqual(await knex("authors").columnInfo("name"), name);
});

await step("a migration that fails is rolled back", async () => {
  migrations["4_fails"] = {
    async up(knex) {
      await knex.schema.alterTable("books", (table) => table.dropColumn("details"));
      await knex.schema.dropTable("authors").catch((error) => assert.equal(error.code, "2BP01"));
      await knex("books").delete();
    },
  };
  await assert.rejects(migrate(), { code: "25P02" });
  delete migrations["4_fails"];
  assert.deepEqual(await knex("books").where({ title: "Ants" }).pluck("details"), [{ pages: 10 }]);
});

await step("a third run finds nothing to change", async () => assert.deepEqual(await migrate(), []));

await answersInGraphql(`{ books(where: { title: { eq: "Cats" } }) { nodes { stock author { name } publisher { name } } } }`, {
  books: { nodes: [{ stock: 3, author: { name: "Bob" }, publisher: { name: "Acme" } }] },
});
await knex.destroy();
