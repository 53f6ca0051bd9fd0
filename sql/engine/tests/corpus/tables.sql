CREATE TABLE customers (id int PRIMARY KEY, name varchar(20), country text, referrer_id int, tags text[], profile jsonb);
INSERT INTO customers VALUES
    (1, 'Ada', 'DE', NULL, '{new,vip}', '{"age": 36, "langs": ["de", "en"], "home": {"city": "Bonn"}}'),
    (2, 'Bob', 'US', 1, '{}', '{"age": 41, "langs": []}'),
    (3, 'Cy', 'DE', 1, '{vip,NULL}', '{"age": null}'),
    (4, 'dee', NULL, 3, NULL, NULL),
    (5, 'Émile', 'FR', NULL, '{new}', '[1, "two"]');
CREATE TABLE orders (id bigint PRIMARY KEY, customer_id int, status text, total numeric(10,2), placed timestamptz, paid bool);
INSERT INTO orders VALUES
    (10, 1, 'NEW', 19.9, '2024-01-15 10:00+00', false),
    (11, 1, 'PAID', 250, '2024-01-31 23:30+00', true),
    (12, 2, 'PAID', 99.99, '2024-02-29 12:00+00', true),
    (13, 3, 'PAID', 250, '2024-03-31 01:30+00', true),
    (14, 3, 'VOID', NULL, '2024-07-04 08:15:30.25+00', NULL),
    (15, NULL, 'NEW', 5, '2024-10-27 00:30+00', false),
    (16, 1, NULL, 0, NULL, NULL);
CREATE TABLE lines (order_id bigint, product text, quantity smallint, weight float8);
INSERT INTO lines VALUES
    (10, 'pen', 2, 0.25), (11, 'desk', 1, 30), (11, 'pen', 10, 1.25), (12, 'lamp', 1, NULL), (13, 'desk', 1, 28.5), (99, 'ink', NULL, 0.5);
CREATE TABLE nothing (id int PRIMARY KEY, amount numeric);
CREATE TABLE kinds (
    b bool, i2 smallint, i4 int, i8 bigint, f4 real, f8 float8, n numeric, t text, c char(4), y bytea, u uuid, d date, tm time,
    ts timestamp, tz timestamptz, iv interval, j json, jb jsonb, a int[]
);
INSERT INTO kinds VALUES
    (true, -32768, 2147483647, -9223372036854775808, 0.1, 1e100, 12345678901234567890.000100, 'ä "q"', 'ab', '\x00ff',
     'A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11', '1999-12-31', '23:59:59.5', '1850-06-01 12:00', '1890-01-01 00:00+00',
     '-1 year 2 mons -3 days 04:05:06.7', '{"b": 1,  "a": [2]}', '{"bb": 1.0, "c": [1e2, "\u00e4\n"]}', '{1,NULL,3}'),
    (NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
