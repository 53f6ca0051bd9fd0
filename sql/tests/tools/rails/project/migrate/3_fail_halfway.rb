class FailHalfway < ActiveRecord::Migration[6.1]
  def change
    create_table :shelves
    change_column_null :authors, :last_ip, false
  end
end
