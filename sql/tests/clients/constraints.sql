-- Statements about constraints and indexes, one on each line. test_constraints.py compares their answers.

-- Names, and several keys over the same columns
CREATE TABLE k_logins (id int CONSTRAINT "the key" PRIMARY KEY UNIQUE, email text CONSTRAINT old_key UNIQUE, n int UNIQUE)
CREATE UNIQUE INDEX new_key ON k_logins (email)
CREATE INDEX ON k_logins (email)
CREATE INDEX ON k_logins (email)
ALTER TABLE k_logins ADD UNIQUE (id), ADD UNIQUE (n)
DROP INDEX old_key
ALTER TABLE k_logins DROP CONSTRAINT new_key
ALTER TABLE k_logins DROP CONSTRAINT old_key
INSERT INTO k_logins VALUES (1, 'a', 1), (2, 'a', 2)
INSERT INTO k_logins VALUES (1, 'a', 1), (2, 'b', 2)
INSERT INTO k_logins VALUES (1, 'c', 3)
ALTER TABLE k_logins RENAME CONSTRAINT "the key" TO k_main
ALTER TABLE k_logins RENAME CONSTRAINT nothing TO something
ALTER INDEX k_logins_email_idx1 RENAME TO "by e-mail"
ALTER TABLE k_logins ADD CONSTRAINT one_email UNIQUE USING INDEX new_key
ALTER TABLE k_logins ADD CHECK (n > 0), ADD CHECK (n > 0), ADD CONSTRAINT small CHECK (n < 100)
ALTER TABLE k_logins DROP CONSTRAINT k_logins_n_check
ALTER TABLE k_logins RENAME CONSTRAINT small TO k_small
ALTER TABLE k_logins RENAME n TO number
ALTER TABLE k_logins RENAME TO k_accounts
UPDATE k_accounts SET number = 0 WHERE id = 1
ALTER TABLE k_accounts DROP CONSTRAINT k_main
INSERT INTO k_accounts VALUES (1, 'c', 3)
CREATE TABLE k_a_table_with_a_name_that_is_rather_long (and_a_column_with_a_long_name_too int UNIQUE CHECK (and_a_column_with_a_long_name_too > 0))

-- Options of indexes
CREATE TABLE k_notes (id int PRIMARY KEY, title varchar(20), body text, score float8 UNIQUE, data jsonb, gone timestamp, main bool)
CREATE INDEX k_like ON k_notes (title varchar_pattern_ops)
CREATE INDEX k_sorted ON k_notes USING btree (title DESC, body text_pattern_ops NULLS FIRST, id DESC NULLS LAST)
CREATE INDEX k_hash ON k_notes USING hash (body)
CREATE UNIQUE INDEX ON k_notes USING hash (body)
CREATE INDEX k_wide ON k_notes (body) INCLUDE (title)
CREATE INDEX ON k_notes (lower(title), (id + 1)) WHERE score > 0
CREATE INDEX ON k_notes ((data ->> 'kind'))
CREATE INDEX ON k_notes (data)
CREATE INDEX ON k_notes (id) WHERE gone < now()
CREATE UNIQUE INDEX k_title ON k_notes (lower(title))
CREATE UNIQUE INDEX k_body ON k_notes (body) WHERE gone IS NULL AND main
INSERT INTO k_notes (id, title, body, score, gone, main) VALUES (1, 'A', 'x', 0.5, NULL, true), (2, 'B', 'x', 1, '2020-01-01', true), (3, NULL, 'x', NULL, NULL, false)
INSERT INTO k_notes (id, score) VALUES (4, 0.5)
INSERT INTO k_notes (id, title) VALUES (4, 'a') ON CONFLICT DO NOTHING
UPDATE k_notes SET gone = NULL WHERE id = 2
INSERT INTO k_notes (id, body) VALUES (4, 'x') ON CONFLICT (body) DO NOTHING
ALTER TABLE k_notes RENAME title TO heading
ALTER TABLE k_notes DROP gone
UPDATE k_notes SET main = true
SELECT id, heading, body FROM k_notes ORDER BY id

-- Checks
CREATE TABLE k_checks (a int, b bigint, s smallint, n numeric(8,2), f float8, t text, v varchar(9), d date, e date, ok bool)
ALTER TABLE k_checks ADD CHECK (a < b), ADD CHECK (n >= 0), ADD CHECK (f > 0.5 AND f <= 100), ADD CHECK (0 < s), ADD CHECK (a > -5)
ALTER TABLE k_checks ADD CHECK (v IN ('x', 'y')), ADD CHECK (t NOT IN ('x', 'y')), ADD CHECK (b IN (5, 6, 70)), ADD CHECK (v <> ''), ADD CHECK (s IN (1))
ALTER TABLE k_checks ADD CHECK (s BETWEEN 1 AND 5), ADD CHECK (t LIKE 'a%' OR v ~* '^b' OR NOT ok), ADD CHECK (length(v) > 0), ADD CHECK (k_checks.d >= '2020-01-01')
ALTER TABLE k_checks ADD CHECK (d <= e OR e IS NULL), ADD CHECK ((a + b) * 2 - s < 1000), ADD CHECK (lower(t) = t), ADD CHECK ((d IS NULL) = (e IS NULL)), ADD CHECK (n < 1.50 * b), ADD CHECK (ok)
ALTER TABLE k_checks ADD CHECK (a)
ALTER TABLE k_checks ADD CHECK (nothing > 0)
INSERT INTO k_checks (a, b, t) VALUES (1, 5, 'ab')
INSERT INTO k_checks (a, b) VALUES (5, 5)
INSERT INTO k_checks (d, e) VALUES ('2021-01-02', '2021-01-01')
INSERT INTO k_checks (d) VALUES ('2021-01-02')
UPDATE k_checks SET t = 'aB'
ALTER TABLE k_checks ADD CONSTRAINT k_far CHECK (a + 10 < b)
ALTER TABLE k_checks RENAME a TO "first one"
ALTER TABLE k_checks DROP b

-- Actions
CREATE TABLE k_teams (id int PRIMARY KEY, code text UNIQUE)
CREATE TABLE k_people (id int PRIMARY KEY, a int REFERENCES k_teams, b int CONSTRAINT in_team REFERENCES k_teams ON UPDATE RESTRICT ON DELETE RESTRICT, c int REFERENCES k_teams ON UPDATE CASCADE ON DELETE CASCADE, d varchar(5) REFERENCES k_teams (code) MATCH FULL ON UPDATE SET NULL ON DELETE SET NULL)
CREATE INDEX ON k_people (a)
INSERT INTO k_teams VALUES (1, 'a'), (2, 'b'), (3, 'c'), (4, 'd')
INSERT INTO k_people VALUES (1, 1, 2, 3, 'd')
INSERT INTO k_people (id, b) VALUES (2, 9)
UPDATE k_teams SET id = 11 WHERE id = 1
UPDATE k_teams SET id = 12 WHERE id = 2
UPDATE k_teams SET id = 13 WHERE id = 3
UPDATE k_teams SET id = 14, code = 'e' WHERE id = 4
UPDATE k_teams SET code = 'z' WHERE id = 1
DELETE FROM k_teams WHERE id = 2
SELECT * FROM k_people
ALTER TABLE k_people RENAME CONSTRAINT in_team TO of_team
ALTER TABLE k_teams DROP CONSTRAINT k_teams_pkey
CREATE TABLE k_profiles (team int PRIMARY KEY REFERENCES k_teams ON UPDATE CASCADE)
CREATE TABLE k_photos (profile int REFERENCES k_profiles)
INSERT INTO k_profiles VALUES (14)
INSERT INTO k_photos VALUES (14)
UPDATE k_teams SET id = 24 WHERE id = 14
ALTER TABLE k_profiles DROP CONSTRAINT k_profiles_team_fkey
SELECT * FROM k_photos JOIN k_profiles ON team = profile
ALTER TABLE k_profiles ADD FOREIGN KEY (team) REFERENCES k_teams
DROP TABLE k_teams CASCADE
SELECT * FROM k_people, k_photos

-- Foreign keys come and go over rows
CREATE TABLE k_orders (shop int, no bigint, parent bigint, id bigint UNIQUE, PRIMARY KEY (shop, no))
CREATE TABLE k_lines (shop int, no bigint, position int, order_id int NOT NULL DEFAULT 10, PRIMARY KEY (shop, no, position))
CREATE INDEX k_by_order ON k_lines (order_id)
INSERT INTO k_orders VALUES (1, 1, 20, 10), (1, 2, NULL, 20)
INSERT INTO k_lines VALUES (1, 1, 1, 10), (1, 2, 1, 20), (1, 3, 1, 30)
ALTER TABLE k_lines ADD CONSTRAINT k_order FOREIGN KEY (order_id) REFERENCES k_orders (id)
CREATE UNIQUE INDEX ON k_lines (position)
BEGIN
DELETE FROM k_lines WHERE no = 3
ALTER TABLE k_lines ADD CONSTRAINT k_order FOREIGN KEY (order_id) REFERENCES k_orders (id), ADD FOREIGN KEY (shop, no) REFERENCES k_orders ON DELETE CASCADE
ALTER TABLE k_orders ADD FOREIGN KEY (parent) REFERENCES k_orders (id)
INSERT INTO k_lines (shop, no, position) VALUES (1, 1, 2)
COMMIT
SELECT * FROM k_lines JOIN k_orders USING (shop, no) ORDER BY 1, 2, 3
INSERT INTO k_lines VALUES (1, 1, 2, 10)
BEGIN
ALTER TABLE k_lines DROP CONSTRAINT k_order
UPDATE k_lines SET order_id = 99
ROLLBACK
ALTER TABLE k_lines DROP CONSTRAINT k_order, ADD CONSTRAINT k_order FOREIGN KEY (order_id) REFERENCES k_orders (id) ON DELETE CASCADE
ALTER TABLE k_lines ALTER order_id TYPE bigint
ALTER TABLE k_lines DROP CONSTRAINT k_lines_shop_no_fkey, DROP CONSTRAINT k_order
INSERT INTO k_lines (shop, no, position) VALUES (7, 7, 7)
INSERT INTO k_lines VALUES (1, 1, 1, 10)
SELECT * FROM k_lines ORDER BY 1, 2, 3

-- Columns of foreign keys keep their types, defaults, checks and order
CREATE TYPE k_size AS ENUM ('s', 'm')
CREATE TABLE k_parts (id int PRIMARY KEY, size k_size UNIQUE, code char(5) UNIQUE, share real CHECK (share > 0.1), UNIQUE (size, code))
CREATE TABLE k_uses (size k_size, code char(5) NOT NULL, a int, b int, CHECK (a <> b), CHECK (num_nonnulls(a, b) > 0))
INSERT INTO k_parts VALUES (1, 's', 'ab', 0.1), (2, 'm', 'cd', 1)
INSERT INTO k_uses VALUES ('s', 'ab', 1, 2)
ALTER TABLE k_uses ADD FOREIGN KEY (size) REFERENCES k_parts (size), ADD FOREIGN KEY (code) REFERENCES k_parts (code)
CREATE TABLE k_picks (n int CONSTRAINT once UNIQUE, size k_size DEFAULT 's' REFERENCES k_parts (size))
ALTER TABLE k_picks ALTER n TYPE double precision
INSERT INTO k_picks (n) VALUES (1) RETURNING size
SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = 'k_picks'::regclass
DROP TABLE k_picks
CREATE TABLE k_top (a bigint UNIQUE, b int)
CREATE TABLE k_middle (a int UNIQUE REFERENCES k_top (a))
ALTER TABLE k_top ADD FOREIGN KEY (b) REFERENCES k_middle (a)
DROP TABLE k_top, k_middle
ALTER TABLE k_uses DROP CONSTRAINT k_uses_size_fkey, DROP CONSTRAINT k_uses_code_fkey
ALTER TABLE k_uses ALTER size SET NOT NULL, ADD FOREIGN KEY (code, size) REFERENCES k_parts (code, size)
INSERT INTO k_uses VALUES ('s', 'cd', 1, 2)
CREATE TABLE k_pairs (a int, b int, CHECK (a IS DISTINCT FROM b), CHECK (a IS NOT NULL OR b IS NOT NULL))
INSERT INTO k_pairs VALUES (1, 2), (NULL, 1)
ALTER TABLE k_pairs DROP CONSTRAINT k_pairs_check, ADD FOREIGN KEY (a) REFERENCES k_parts ON DELETE SET NULL, ADD FOREIGN KEY (b) REFERENCES k_parts, ADD CHECK (a <> b)
INSERT INTO k_pairs VALUES (1, 1)
INSERT INTO k_pairs VALUES (NULL, NULL)
ALTER TABLE k_pairs ADD c int DEFAULT 2 REFERENCES k_parts
ALTER TABLE k_pairs ADD d int NOT NULL DEFAULT 9 REFERENCES k_parts
ALTER TABLE k_parts ALTER id TYPE bigint
ALTER TABLE k_pairs VALIDATE CONSTRAINT nothing
ALTER TABLE k_pairs DROP CONSTRAINT k_pairs_check, DROP CONSTRAINT k_pairs_a_fkey
SELECT * FROM k_pairs, k_uses ORDER BY 1

-- Deferred foreign keys
CREATE TABLE k_authors (id int PRIMARY KEY, name text UNIQUE DEFERRABLE)
CREATE TABLE k_books (id int PRIMARY KEY, author int NOT NULL CONSTRAINT k_by REFERENCES k_authors DEFERRABLE INITIALLY DEFERRED, editor int REFERENCES k_authors DEFERRABLE, next int REFERENCES k_books DEFERRABLE INITIALLY DEFERRED)
INSERT INTO k_books VALUES (1, 1, NULL, NULL)
BEGIN
INSERT INTO k_books VALUES (1, 1, NULL, 2) RETURNING *
SELECT id FROM k_books WHERE author = 1
SELECT id FROM k_books WHERE next IS NULL
INSERT INTO k_books VALUES (2, 1, NULL, NULL)
INSERT INTO k_authors VALUES (1, 'a')
COMMIT
SELECT * FROM k_books b JOIN k_authors a ON a.id = b.author ORDER BY b.id
BEGIN
UPDATE k_books SET editor = 2
ROLLBACK
BEGIN
SET CONSTRAINTS ALL DEFERRED
UPDATE k_books SET editor = 2 WHERE id = 1
SAVEPOINT s
INSERT INTO k_authors VALUES (2, 'b')
SET CONSTRAINTS ALL IMMEDIATE
ROLLBACK TO s
COMMIT
BEGIN
DELETE FROM k_authors
SELECT author FROM k_books
COMMIT
BEGIN
DELETE FROM k_authors
INSERT INTO k_authors VALUES (1, 'again')
UPDATE k_authors SET id = 5
UPDATE k_books SET author = 5
SET CONSTRAINTS k_by IMMEDIATE
COMMIT
BEGIN
SET CONSTRAINTS k_by IMMEDIATE
UPDATE k_books SET author = 6
ROLLBACK
BEGIN
SET CONSTRAINTS k_books_pkey DEFERRED
ROLLBACK
BEGIN
SET CONSTRAINTS nothing IMMEDIATE
ROLLBACK
SELECT * FROM k_books ORDER BY id
BEGIN
DELETE FROM k_authors
DELETE FROM k_books
COMMIT
