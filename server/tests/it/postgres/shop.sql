CREATE TYPE order_status AS ENUM ('new', 'in progress', 'paid', 'shipped');
CREATE DOMAIN sku AS varchar(20) NOT NULL CHECK (VALUE <> '');
CREATE SCHEMA audit;

CREATE TABLE customers (
  id serial PRIMARY KEY,
  email text NOT NULL UNIQUE,
  name varchar(80) NOT NULL,
  notes text,
  born date,
  vip boolean NOT NULL DEFAULT false,
  tags text[] NOT NULL DEFAULT '{}',
  settings jsonb,
  last_ip inet,
  referrer_id integer REFERENCES customers ON UPDATE CASCADE ON DELETE SET NULL,
  last_order_id bigint,
  created_at timestamptz NOT NULL DEFAULT now()
);
ALTER TABLE customers ALTER notes SET STORAGE EXTERNAL;
COMMENT ON TABLE customers IS 'People who buy; "all" of them.';
COMMENT ON COLUMN customers.vip IS 'Gets free delivery.';

CREATE TABLE products (
  sku sku PRIMARY KEY,
  title text NOT NULL,
  price numeric(10, 2) NOT NULL CHECK (price >= 0),
  weight double precision,
  stock smallint NOT NULL DEFAULT 0,
  picture bytea,
  token uuid,
  delivery interval,
  warranty interval,
  atoms numeric
);
CREATE INDEX products_by_title ON products (title);
CREATE INDEX products_lower ON products (lower(title));

CREATE TABLE categories (id integer GENERATED ALWAYS AS IDENTITY PRIMARY KEY, name text NOT NULL UNIQUE);
CREATE TABLE product_categories (
  product_sku sku REFERENCES products ON UPDATE CASCADE ON DELETE CASCADE,
  category_id integer REFERENCES categories ON DELETE CASCADE,
  PRIMARY KEY (product_sku, category_id)
);

CREATE TABLE orders (
  id bigserial PRIMARY KEY,
  customer_id integer NOT NULL REFERENCES customers ON UPDATE CASCADE ON DELETE CASCADE,
  status order_status NOT NULL DEFAULT 'new',
  placed_at timestamp NOT NULL
);
ALTER TABLE customers ADD FOREIGN KEY (last_order_id) REFERENCES orders ON DELETE SET NULL DEFERRABLE INITIALLY DEFERRED;

CREATE TABLE order_lines (
  order_id bigint REFERENCES orders ON DELETE CASCADE,
  position integer,
  product_sku sku REFERENCES products ON UPDATE CASCADE,
  quantity integer NOT NULL CHECK (quantity > 0),
  twice integer GENERATED ALWAYS AS (quantity * 2) STORED,
  PRIMARY KEY (order_id, position)
);

CREATE TABLE payments (id integer, day date, amount numeric(10, 2) NOT NULL, PRIMARY KEY (id, day)) PARTITION BY RANGE (day);
CREATE TABLE payments_old PARTITION OF payments FOR VALUES FROM (MINVALUE) TO ('2024-01-01');
CREATE TABLE payments_new PARTITION OF payments DEFAULT;

CREATE TABLE audit."Page Views" (path text, "Seen By" text);
ALTER TABLE audit."Page Views" REPLICA IDENTITY FULL;

CREATE VIEW big_orders AS SELECT order_id FROM order_lines GROUP BY 1 HAVING sum(quantity) > 10;
CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.title := trim(NEW.title); RETURN NEW; END $$;
CREATE FUNCTION one() RETURNS integer LANGUAGE sql BEGIN ATOMIC SELECT CASE WHEN true THEN 1 END; END;
CREATE TRIGGER touch BEFORE UPDATE ON products FOR EACH ROW EXECUTE FUNCTION touch();
CREATE POLICY own ON orders USING (customer_id = 1);

INSERT INTO customers (email, name, notes, born, vip, tags, settings, last_ip, created_at)
SELECT 'c' || n || '@example.com', 'Customer ' || n, CASE WHEN n % 5 = 0 THEN repeat(md5(n::text), 200) END,
  date '1970-01-01' + n * 97, n % 3 = 0, ARRAY['t' || n % 4], jsonb_build_object('size', n), ('10.0.0.' || n)::inet,
  timestamptz '2024-01-01 00:00:00.25+02' + n * interval '1 hour'
FROM generate_series(1, 40) n;
INSERT INTO customers (email, name, notes, tags, created_at) VALUES
  ('odd@example.com', 'O''Neil; "Zoë" 😀', E'tab\there\nline\r\n\\.\n\\N back\\slash -- $$', ARRAY['a,b', NULL, 'NULL', '', E'q"\\'], '1890-01-01 00:00+00'),
  ('empty@example.com', '', '', '{}', '2024-06-01 12:00+00');
UPDATE customers SET referrer_id = id % 40 + 1 WHERE id % 2 = 0 OR id < 4;
UPDATE customers SET referrer_id = 1 WHERE id = 3;

INSERT INTO products
SELECT 'P' || n, 'Product ' || n, n * 1.25, n / 7.0, n, decode(md5(n::text), 'hex'), md5(n::text)::uuid,
  n * interval '7 hours 0.5 seconds', n * interval '1 month', CASE WHEN n = 1 THEN 6.02e40 ELSE n END
FROM generate_series(1, 20) n;
INSERT INTO categories (name) VALUES ('Tools'), ('Toys'), ('Tea'), ('Gone');
DELETE FROM categories WHERE name = 'Gone';
INSERT INTO product_categories SELECT sku, id FROM products, categories WHERE (stock + id) % 2 = 0;
INSERT INTO orders (customer_id, status, placed_at)
SELECT n % 40 + 1, (enum_range(NULL::order_status))[n % 4 + 1], timestamp '2024-05-01 10:00' + n * interval '5 hours'
FROM generate_series(1, 120) n;
UPDATE customers SET last_order_id = (SELECT max(id) FROM orders WHERE customer_id = customers.id);
INSERT INTO order_lines SELECT id, n, 'P' || (id * n) % 20 + 1, n FROM orders, generate_series(1, 3) n;
INSERT INTO payments SELECT n, date '2023-12-20' + n, n * 10.5 FROM generate_series(1, 30) n;
INSERT INTO audit."Page Views" VALUES ('/', 'ann'), ('/', 'ann'), ('/', 'ann'), ('/cart', NULL), (NULL, NULL);
