// Prisma's commands on the WebAssembly schema engine, which reaches the database through the driver adapter.

import { PrismaPg } from "@prisma/adapter-pg";
import pg from "pg";
import { defineConfig } from "prisma/config";

// The adapter of 6.19 cannot read the catalogs' types "char", name and name[], in PostgreSQL either. They are read as text.
const AS_TEXT = { 18: 25, 19: 25, 1003: 1009 };
const describe = pg.Result.prototype.addFields;
pg.Result.prototype.addFields = function (fields) {
  describe.call(this, fields.map((field) => ({ ...field, dataTypeID: AS_TEXT[field.dataTypeID] ?? field.dataTypeID })));
};

export default defineConfig({
  experimental: { adapter: true },
  engine: "js",
  schema: "work/schema.prisma",
  adapter: async () => new PrismaPg({ connectionString: process.env.DATABASE_URL }),
});
