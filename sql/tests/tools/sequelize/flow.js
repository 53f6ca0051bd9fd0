// Sequelize: sync, sync({ alter }), models, and migrations of its query interface that Umzug runs.

import assert from "node:assert/strict";
import { DataTypes, ForeignKeyConstraintError, Op, Sequelize } from "sequelize";
import { SequelizeStorage, Umzug } from "umzug";
import { answersInGraphql, step, url } from "../steps.js";

const sequelize = new Sequelize(url, { logging: false, define: { underscored: true } });
const queries = sequelize.getQueryInterface();
const migrations = [];
const migrate = async () => (await new Umzug({ migrations, storage: new SequelizeStorage({ sequelize }) }).up()).map((each) => each.name);

/** Defines the models of the first or the second version. */
function define(version) {
  const Author = sequelize.define("author", {
    email: { type: DataTypes.STRING, allowNull: false, unique: "authors_email" },
    name: DataTypes.STRING(version === 1 ? 50 : 100),
    role: { type: DataTypes.ENUM("reader", ...(version === 1 ? [] : ["editor"]), "admin"), defaultValue: "reader" },
  });
  const book = {
    id: { type: DataTypes.UUID, primaryKey: true, defaultValue: DataTypes.UUIDV4 },
    title: { type: DataTypes.TEXT, allowNull: false },
    price: DataTypes.DECIMAL(10, 2),
    details: DataTypes.JSONB,
    ...(version === 1 ? {} : { stock: { type: DataTypes.INTEGER, allowNull: false, defaultValue: 3 } }),
  };
  const Book = sequelize.define("book", book, { indexes: [{ fields: ["title"] }] });
  const Tag = sequelize.define("tag", { label: DataTypes.STRING }, { timestamps: false });
  Author.hasMany(Book, { onDelete: "CASCADE" });
  Book.belongsTo(Author);
  Book.belongsToMany(Tag, { through: "book_tags" });
  Tag.belongsToMany(Book, { through: "book_tags" });
  if (version > 1) Book.belongsTo(sequelize.define("publisher", { name: DataTypes.STRING }));
  return sequelize.models;
}

async function describe() {
  const tables = {};
  for (const table of (await queries.showAllTables()).sort()) {
    const indexes = (await queries.showIndex(table)).map((index) => index.definition);
    const keys = (await queries.getForeignKeyReferencesForTable(table)).map((key) => `${key.columnName} ${key.referencedTableName}`);
    tables[table] = { columns: await queries.describeTable(table), indexes, keys: keys.sort() };
  }
  return tables;
}

let models = define(1);
await step("a first sync", () => sequelize.sync());

await step("writes and reads", async () => {
  const { author: Author, book: Book, tag: Tag } = models;
  const books = [{ title: "Ants", price: 9.999, details: { pages: 10 } }, { title: "Bees", price: 20 }];
  const ann = await Author.create({ email: "ann@example.com", name: "Ann", role: "admin", books }, { include: Book });
  await ann.books[0].addTags(await Tag.bulkCreate([{ label: "small" }, { label: "busy" }]));
  const findBob = () => Author.findOrCreate({ where: { email: "bob@example.com" }, defaults: { name: "B'$$" } });
  const [[bob, isNew], [same, isNewAgain]] = [await findBob(), await findBob()];
  assert.deepEqual([isNew, isNewAgain, same.id, bob.name], [true, false, bob.id, "B'$$"]);
  const isTaken = (error) => error.name === "SequelizeUniqueConstraintError" && error.fields.email === "ann@example.com";
  await assert.rejects(Author.findOrCreate({ where: { name: "Other" }, defaults: { email: "ann@example.com" } }), isTaken);
  await assert.rejects(Author.create({ email: "ann@example.com" }), isTaken);
  await assert.rejects(Book.create({ title: "Lost", authorId: 99 }), ForeignKeyConstraintError);
  await Author.upsert({ email: "bob@example.com", name: "Bob" });
  await sequelize.transaction(async (transaction) => {
    const cats = await bob.createBook({ title: "Cats", price: 5 }, { transaction });
    await cats.increment("price", { transaction });
  });
  const { count, rows } = await Author.findAndCountAll({ include: { model: Book, include: Tag }, distinct: true, order: [["role", "DESC"]], limit: 1 });
  assert.deepEqual([count, rows[0].name, rows[0].books.flatMap((book) => book.tags).length], [2, "Ann", 2]);
  assert.equal(await Book.count({ where: { "details.pages": { [Op.gt]: 5 } } }), 1);
  assert.equal(await Book.sum("price"), 36);
});

await step("sync({ alter }) and a migration, over rows", async () => {
  models = define(2);
  await sequelize.sync({ alter: true });
  migrations.push({
    name: "1_acme",
    up: () =>
      sequelize.transaction(async (transaction) => {
        const acme = await models.publisher.create({ name: "Acme" }, { transaction });
        await queries.bulkUpdate("books", { publisher_id: acme.id }, {}, { transaction });
        await queries.addIndex("books", ["author_id", "title"], { unique: true, transaction });
      }),
  });
  assert.deepEqual(await migrate(), ["1_acme"]);
  const { name, role } = await queries.describeTable("authors");
  assert.deepEqual([name.type, role.special.sort()], ["CHARACTER VARYING(100)", ["admin", "editor", "reader"]]);
});

const before = await describe();
await step("a migration that fails is rolled back", async () => {
  migrations.push({
    name: "2_fails",
    up: () =>
      sequelize.transaction(async (transaction) => {
        await queries.removeColumn("books", "details", { transaction });
        await queries.addColumn("books", "cover", DataTypes.ENUM("soft", "hard"), { transaction });
        await queries.addIndex("books", ["author_id"], { unique: true, transaction });
      }),
  });
  await assert.rejects(migrate(), (error) => error.cause.original.code === "23505");
  migrations.pop();
  assert.deepEqual(await describe(), before);
  assert.deepEqual((await models.book.findOne({ where: { title: "Ants" } })).details, { pages: 10 });
});

await step("a third run finds nothing to change", async () => {
  await sequelize.sync();
  assert.deepEqual([await migrate(), await describe()], [[], before]);
});

await answersInGraphql(`{ books(where: { title: { eq: "Cats" } }) { nodes { stock author { name } publisher { name } } } }`, {
  books: { nodes: [{ stock: 3, author: { name: "Bob" }, publisher: { name: "Acme" } }] },
});
await sequelize.close();
