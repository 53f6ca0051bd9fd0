# What ActiveRecord dumps from PostgreSQL after the second migration.
ActiveRecord::Schema.define(version: 2) do
  enable_extension "plpgsql"

  create_table "authors", force: :cascade do |t|
    t.string "email", null: false
    t.inet "last_ip"
    t.datetime "created_at", precision: 6, null: false
    t.datetime "updated_at", precision: 6, null: false
    t.integer "books_count", default: 0, null: false
    t.index ["email"], name: "index_authors_on_email", unique: true
  end

  create_table "books", comment: "What the shop sells", force: :cascade do |t|
    t.bigint "author_id", null: false
    t.string "title", limit: 200, null: false
    t.string "isbn"
    t.decimal "price", precision: 8, scale: 2
    t.text "tags", default: [], array: true
    t.jsonb "details", default: {}
    t.integer "sold", default: 0, null: false
    t.index ["author_id"], name: "index_books_on_author_id"
    t.index ["isbn"], name: "index_books_on_isbn", unique: true, where: "(isbn IS NOT NULL)"
    t.check_constraint "sold >= 0", name: "sold_is_positive"
  end

  add_foreign_key "books", "authors"
end
