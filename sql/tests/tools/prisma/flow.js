// Prisma on its WebAssembly engines: migrate diff and deploy, the client, and db push.
// `migrate dev` is left out: the adapter of 6.19 cannot drop its shadow database, in PostgreSQL either.
// `migrate resolve` needs the native engine.

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { PrismaPg } from "@prisma/adapter-pg";
import { answersInGraphql, command, failingCommand, step, url } from "../steps.js";

const SCHEMA = "work/schema.prisma";
// Otherwise each command asks Prisma's servers for a newer version.
const OFFLINE = { CHECKPOINT_DISABLE: "1" };
const prisma = (...args) => command("prisma", args, OFFLINE);

function addMigration(name, script) {
  mkdirSync(`work/migrations/${name}`, { recursive: true });
  writeFileSync(`work/migrations/${name}/migration.sql`, script);
}

/** Migrates the database to a version of the models, and returns their client. */
function migrate(version, ...from) {
  const models = readFileSync("schema.prisma", "utf8").replace('"client"\n}', `"client${version}"\n}`);
  writeFileSync(SCHEMA, version === 1 ? models.replace(/^.*\/\/ 2\n/gm, "") : models);
  prisma("migrate", "diff", ...from, `--to-schema-datamodel=${SCHEMA}`, "--script", "--output=work/next.sql");
  addMigration(`${version}_models`, readFileSync("work/next.sql"));
  writeFileSync("work/previous.prisma", readFileSync(SCHEMA));
  prisma("migrate", "deploy");
  prisma("generate");
  const { PrismaClient } = createRequire(import.meta.url)(`./work/client${version}`);
  return new PrismaClient({ adapter: new PrismaPg({ connectionString: url }) });
}

let db;
await step("a first migration", () => (db = migrate(1, "--from-empty")));

await step("writes and reads", async () => {
  const tags = { connectOrCreate: ["small", "busy"].map((label) => ({ where: { label }, create: { label } })) };
  const books = [{ title: "Ants", price: 9.5, details: { pages: 10 }, keywords: ["six", "legs"], tags }, { title: "Bees", price: 20 }];
  await db.author.create({ data: { email: "ann@example.com", name: "Ann", role: "ADMIN", books: { create: books } } });
  const upsert = { where: { email: "bob@example.com" }, create: { email: "bob@example.com" }, update: { name: "Bob" } };
  const [bob, same] = [await db.author.upsert(upsert), await db.author.upsert(upsert)];
  assert.deepEqual([bob.name, same.name, same.id], [null, "Bob", bob.id]);
  await db.$transaction(async (transaction) => {
    await transaction.book.createMany({ data: ["Cats", "Dogs"].map((title) => ({ title, price: 5, authorId: bob.id })), skipDuplicates: true });
    await transaction.book.updateMany({ where: { author: { name: "Bob" } }, data: { price: { increment: 1 } } });
    await transaction.book.delete({ where: { id: (await transaction.book.findFirst({ where: { title: "Dogs" } })).id } });
  });
  await assert.rejects(db.author.create({ data: { email: "ann@example.com" } }), { code: "P2002", message: /fields: \(`email`\)/ });
  await assert.rejects(db.book.create({ data: { title: "Lost", authorId: 99 } }), { code: "P2003", message: /Book_authorId_fkey/ });
  assert.deepEqual(await db.author.findMany({ select: { name: true, _count: true }, orderBy: { role: "desc" } }), [
    { name: "Ann", _count: { books: 2 } },
    { name: "Bob", _count: { books: 1 } },
  ]);
  const where = { keywords: { has: "six" }, details: { path: ["pages"], gt: 5 }, title: { contains: "ant", mode: "insensitive" }, tags: { some: { label: "busy" } } };
  assert.equal((await db.book.findFirstOrThrow({ where, include: { tags: true } })).tags.length, 2);
  assert.equal((await db.book.aggregate({ _sum: { price: true } }))._sum.price.toNumber(), 35.5);
});

await step("a second migration, over rows", async () => {
  await db.$disconnect();
  db = migrate(2, "--from-schema-datamodel=work/previous.prisma");
  assert.match(prisma("migrate", "deploy"), /No pending migrations/);
  await db.publisher.create({ data: { name: "Acme", books: { connect: await db.book.findMany({ select: { id: true } }) } } });
  assert.equal((await db.author.update({ where: { email: "bob@example.com" }, data: { role: "EDITOR" } })).role, "EDITOR");
});

await step("a migration that fails is rolled back", async () => {
  addMigration("3_fails", `BEGIN; ALTER TABLE "Book" DROP COLUMN "details"; CREATE UNIQUE INDEX "one_each" ON "Book"("authorId"); COMMIT;`);
  assert.match(failingCommand("prisma", ["migrate", "deploy"], OFFLINE), /Unique constraint failed: \("authorId"\)/);
  assert.deepEqual((await db.book.findFirst({ where: { title: "Ants" } })).details, { pages: 10 });
});

await step("a third run finds nothing to change", () => {
  assert.match(prisma("db", "push", "--skip-generate"), /already in sync/);
});

await answersInGraphql(`{ books(where: { title: { eq: "Cats" } }) { nodes { stock author { name } publisher { name } } } }`, {
  books: { nodes: [{ stock: 3, author: { name: "Bob" }, publisher: { name: "Acme" } }] },
});
await db.$disconnect();
