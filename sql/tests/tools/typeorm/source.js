// The entities in their first or second version, and the data source that TypeORM's commands load.

import { DataSource, EntitySchema } from "typeorm";

function entities(version) {
  const since2 = (members) => (version > 1 ? members : {});
  const id = { type: Number, primary: true, generated: true };
  const author = {
    name: "Author",
    tableName: "authors",
    columns: {
      id,
      email: { type: String, length: 255, unique: true },
      name: { type: String, nullable: true },
      role: { type: "enum", enum: ["reader", ...(version > 1 ? ["editor"] : []), "admin"], default: "reader" },
      active: { type: Boolean, default: true },
      createdAt: { type: Date, createDate: true },
    },
    relations: { books: { type: "one-to-many", target: "Book", inverseSide: "author", cascade: true } },
  };
  const book = {
    name: "Book",
    tableName: "books",
    columns: {
      id: { type: "uuid", primary: true, generated: "uuid" },
      title: { type: "text" },
      price: { type: "numeric", precision: 10, scale: 2, nullable: true },
      details: { type: "jsonb", nullable: true },
      ...since2({ stock: { type: Number, default: 3 } }),
    },
    relations: {
      author: { type: "many-to-one", target: "Author", inverseSide: "books", nullable: false, onDelete: "CASCADE" },
      tags: { type: "many-to-many", target: "Tag", joinTable: true, cascade: true },
      ...since2({ publisher: { type: "many-to-one", target: "Publisher" } }),
    },
    indices: [{ columns: ["title"] }],
    checks: [{ expression: `"price" >= 0` }],
    ...since2({ uniques: [{ columns: ["author", "title"] }] }),
  };
  const tag = { name: "Tag", tableName: "tags", columns: { id, label: { type: String } } };
  const publisher = { name: "Publisher", tableName: "publishers", columns: { id, name: { type: String } } };
  return [author, book, tag, ...(version > 1 ? [publisher] : [])].map((entity) => new EntitySchema(entity));
}

export const source = (version, options) =>
  new DataSource({ type: "postgres", url: process.env.DATABASE_URL, entities: entities(version), migrations: ["work/*.js"], ...options });

export default source(2);
