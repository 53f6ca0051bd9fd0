// The tables in their first or second version, as SCHEMA_VERSION says.

import { relations, sql } from "drizzle-orm";
import { check, index, integer, jsonb, numeric, pgEnum, pgTable, primaryKey, serial, text, timestamp, uniqueIndex, uuid, varchar } from "drizzle-orm/pg-core";

const isSecond = process.env.SCHEMA_VERSION === "2";

export const role = pgEnum("role", ["reader", ...(isSecond ? ["editor"] : []), "admin"]);

export const authors = pgTable("authors", {
  id: integer().primaryKey().generatedAlwaysAsIdentity(),
  email: varchar({ length: 255 }).notNull().unique(),
  name: varchar({ length: isSecond ? 100 : 50 }),
  role: role().notNull().default("reader"),
  createdAt: timestamp("created_at").notNull().defaultNow(),
});

export const publishers = isSecond ? pgTable("publishers", { id: serial().primaryKey(), name: text().notNull() }) : undefined;

export const books = pgTable(
  "books",
  {
    id: uuid().primaryKey().defaultRandom(),
    title: text().notNull(),
    price: numeric({ precision: 10, scale: 2 }),
    details: jsonb(),
    authorId: integer("author_id").notNull().references(() => authors.id, { onDelete: "cascade" }),
    ...(isSecond && { stock: integer().notNull().default(3), publisherId: integer("publisher_id").references(() => publishers.id) }),
  },
  (table) => [
    index("books_author").on(table.authorId),
    check("books_price", sql`${table.price} >= 0`),
    ...(isSecond ? [uniqueIndex("books_title").on(table.title)] : []),
  ],
);

export const tags = pgTable(
  "tags",
  { bookId: uuid("book_id").notNull().references(() => books.id), label: text().notNull() },
  (table) => [primaryKey({ columns: [table.bookId, table.label] })],
);

export const authorRelations = relations(authors, ({ many }) => ({ books: many(books) }));
export const bookRelations = relations(books, ({ one }) => ({ author: one(authors, { fields: [books.authorId], references: [authors.id] }) }));
