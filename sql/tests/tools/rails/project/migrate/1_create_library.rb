class CreateLibrary < ActiveRecord::Migration[6.1]
  def change
    create_table :writers do |t|
      t.string :email, null: false, index: { unique: true }
      t.inet :last_ip
      t.timestamps
    end
    create_table :books, comment: "What the shop sells" do |t|
      t.references :author, null: false, foreign_key: { to_table: :writers }
      t.string :title, limit: 200, null: false
      t.string :isbn
      t.decimal :price, precision: 8, scale: 2
      t.text :tags, array: true, default: []
      t.jsonb :details, default: {}
      t.index :isbn, unique: true, where: "isbn IS NOT NULL"
    end
  end
end
