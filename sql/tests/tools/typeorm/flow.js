// TypeORM: synchronize, repositories, and the migrations that its command generates.

import assert from "node:assert/strict";
import { MoreThan } from "typeorm";
import { answersInGraphql, command, failingCommand, step } from "../steps.js";
import { source } from "./source.js";

const GENERATE = ["migration:generate", "work/next", "--dataSource=source.js", "--outputJs", "--esm"];
const RUN = ["migration:run", "--dataSource=source.js"];

async function connected(version, options, body) {
  const connection = await source(version, options).initialize();
  await body(connection);
  await connection.destroy();
}

const pending = async (connection) => (await connection.driver.createSchemaBuilder().log()).upQueries.map((each) => each.query);

await step("synchronize, writes and reads", () =>
  connected(1, { synchronize: true }, async (connection) => {
    const [authors, books] = [connection.getRepository("Author"), connection.getRepository("Book")];
    const ants = { title: "Ants", price: 9.999, details: { pages: 10 }, tags: [{ label: "small" }, { label: "busy" }] };
    await authors.save({ email: "ann@example.com", name: "Ann", role: "admin", books: [ants, { title: "Bees", price: 20 }] });
    await authors.save({ email: "bob@example.com", books: [{ title: "Cats", price: 5 }] });
    await authors.upsert({ email: "bob@example.com", name: "Bob" }, ["email"]);
    await assert.rejects(authors.insert({ email: "ann@example.com" }), { code: "23505", detail: "Key (email)=(ann@example.com) already exists." });
    await connection.transaction((manager) => manager.increment("Book", { title: "Cats" }, "price", 1));
    const [[ann], count] = await authors.findAndCount({ relations: { books: { tags: true } }, order: { role: "DESC" }, take: 1 });
    assert.deepEqual([count, ann.name, ann.books.flatMap((book) => book.tags).length], [2, "Ann", 2]);
    assert.equal(await books.sum("price", { price: MoreThan(6) }), 30);
  }),
);

await step("the next start keeps every value", () =>
  connected(1, { synchronize: true }, async (connection) => {
    assert.deepEqual(await pending(connection), []);
    assert.equal(await connection.getRepository("Author").countBy({ name: "Ann" }), 1);
  }),
);

await step("a generated migration, over rows", async () => {
  command("typeorm", GENERATE);
  command("typeorm", RUN);
  await connected(2, {}, async ({ manager }) => {
    await manager.update("Book", { stock: 3 }, { publisher: await manager.save("Publisher", { name: "Acme" }) });
    assert.equal((await manager.update("Author", { role: "reader" }, { role: "editor" })).affected, 1);
  });
});

await step("a migration that fails is rolled back", async () => {
  class Fails9999999999999 {
    async up(runner) {
      await runner.dropColumn("books", "details");
      await runner.dropTable("books_tags_tags");
      await runner.query(`ALTER TABLE "books" ADD "isbn" text NOT NULL`);
    }
  }
  await connected(2, { migrations: [Fails9999999999999], logger: { logQuery() {}, logQueryError() {}, logSchemaBuild() {}, logMigration() {} } }, async (connection) => {
    await assert.rejects(connection.runMigrations(), { code: "23502" });
    const ants = await connection.getRepository("Book").findOne({ where: { title: "Ants" }, relations: { tags: true } });
    assert.deepEqual([ants.details, ants.tags.length], [{ pages: 10 }, 2]);
  });
});

await step("a third run finds nothing to change", async () => {
  await connected(2, {}, async (connection) => assert.deepEqual(await pending(connection), []));
  assert.match(failingCommand("typeorm", GENERATE), /No changes in database schema were found/);
  assert.match(command("typeorm", RUN), /No migrations are pending/);
});

await answersInGraphql(`{ books(where: { title: { eq: "Cats" } }) { nodes { stock author { name } publisher { name } } } }`, {
  books: { nodes: [{ stock: 3, author: { name: "Bob" }, publisher: { name: "Acme" } }] },
});
