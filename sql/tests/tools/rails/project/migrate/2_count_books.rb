class CountBooks < ActiveRecord::Migration[6.1]
  def change
    rename_table :writers, :authors
    add_column :authors, :books_count, :integer, null: false, default: 0
    add_column :books, :sold, :integer, null: false, default: 0
    add_check_constraint :books, "sold >= 0", name: "sold_is_positive"
  end
end
