// A table of embeddings, which only `push` creates.

import { halfvec, index, pgTable, serial, text, vector } from "drizzle-orm/pg-core";

export * from "./schema.js";

export const guides = pgTable(
  "guides",
  { id: serial().primaryKey(), title: text().notNull(), embedding: vector({ dimensions: 3 }), small: halfvec({ dimensions: 3 }) },
  (table) => [
    // `push` reads parameters back as texts, also from pgvector, and would take a number for a change.
    index("guides_embedding").using("hnsw", table.embedding.op("vector_cosine_ops")).with({ m: "8" }),
    index("guides_small").using("ivfflat", table.small.op("halfvec_l2_ops")),
    index("guides_title").using("gin", table.title.op("gin_trgm_ops")),
  ],
);
