# Rails' ActiveRecord: migrations, schema.rb, fixtures, validations and locks.

gem "activerecord", "~> 6.1.7"
require "active_record"
require "active_record/fixtures"
require "ipaddr"
require "json"
require "net/http"
require "stringio"

class Author < ActiveRecord::Base
  has_many :books
  validates :email, uniqueness: { case_sensitive: false }
end

class Book < ActiveRecord::Base
  belongs_to :author, counter_cache: true
end

def same(found, expected)
  raise "\n   found: #{found.inspect}\nexpected: #{expected.inspect}" unless found == expected
end

def raises(kind)
  yield
rescue kind
  nil
else
  raise "#{kind} was not raised"
end

def migrations
  ActiveRecord::MigrationContext.new("project/migrate", ActiveRecord::SchemaMigration)
end

# Without its comments, and without the extension that only PostgreSQL lists.
def schema
  dumped = ActiveRecord::SchemaDumper.dump(ActiveRecord::Base.connection, StringIO.new).string
  declarations(dumped)
end

def declarations(text)
  text.lines.grep_v(/^\s*(#|$|enable_extension "plpgsql")/).join
end

def in_threads(count)
  threads = Array.new(count) { |at| Thread.new { ActiveRecord::Base.connection_pool.with_connection { yield at } } }
  threads.each(&:join)
end

def migrate
  connection = ActiveRecord::Base.connection
  migrations.migrate(1)
  connection.execute("INSERT INTO writers (email, created_at, updated_at) VALUES ('jane@example.com', now(), now())")
  migrations.migrate(2)
  same Author.pluck(:id, :email, :books_count), [[1, "jane@example.com", 0]]
  raises(StandardError) { migrations.migrate(3) }
  same [migrations.current_version, connection.table_exists?("shelves")], [2, false]
  migrations.rollback
  same connection.select_values("SELECT email FROM writers"), ["jane@example.com"]
  migrations.migrate(2)
end

def dump_and_load
  expected = declarations(File.read("project/schema.rb"))
  same schema, expected
  load "project/schema.rb"
  same schema, expected
end

# The second load deletes authors that have books.
def fixtures
  2.times do
    ActiveRecord::FixtureSet.reset_cache
    ActiveRecord::FixtureSet.create_fixtures("project/fixtures", %w[authors books])
  end
  same Book.joins(:author).order(:title).pluck(:title, :email), [%w[Emma jane@example.com], %w[Persuasion jane@example.com]]
  same Author.find_by!(last_ip: "10.0.0.1").last_ip, IPAddr.new("10.0.0.1")
  raises(ActiveRecord::InvalidForeignKey) { Book.update_all(author_id: 0) }
end

def uniqueness
  same Author.new(email: "JANE@example.com").valid?, false
  raises(ActiveRecord::RecordNotUnique) { Author.new(email: "jane@example.com").save!(validate: false) }
  jane = Author.find_by!(email: "jane@example.com")
  same Author.create_or_find_by!(email: "mary@example.com").id > jane.id, true
  row = { author_id: jane.id, title: "Emma", isbn: "1", price: 12, tags: ["novel"] }
  Book.upsert_all([row], unique_by: :index_books_on_isbn)
  same Book.where(isbn: "1").pluck(:price, :tags), [[12, ["novel"]]]
end

def locks
  emma = Book.find_by!(title: "Emma")
  in_threads(4) { 10.times { Book.find(emma.id).then { |book| book.with_lock { book.update!(sold: book.sold + 1) } } } }
  same emma.reload.sold, 40
  Book.transaction do
    emma.lock!
    in_threads(1) do
      raises(ActiveRecord::LockWaitTimeout) { Book.transaction { Book.lock("FOR UPDATE NOWAIT").find(emma.id) } }
      same Book.transaction { Book.lock("FOR UPDATE SKIP LOCKED").pluck(:title) }, ["Persuasion"]
    end
  end
end

def graphql
  query = { query: '{ books(where: { title: { eq: "Emma" } }) { nodes { sold author { lastIp } } } }' }
  answer = Net::HTTP.post(URI(ENV.fetch("GRAPHQL_URL")), query.to_json, "content-type" => "application/json")
  same JSON.parse(answer.body)["data"], { "books" => { "nodes" => [{ "sold" => 40, "author" => { "lastIp" => "10.0.0.1" } }] } }
end

ActiveRecord::Base.establish_connection(ENV.fetch("DATABASE_URL"))
ActiveRecord::Migration.verbose = false
migrate
dump_and_load
fixtures
uniqueness
locks
graphql unless ENV.fetch("GRAPHQL_URL").empty?
