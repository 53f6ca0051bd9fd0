-- Writes built_in.txt. Run it at the root of the repository, against a new database of PostgreSQL 15:
--   psql --no-psqlrc --quiet --file=sql/src/catalog/built_in.sql URL > sql/src/catalog/built_in.txt
\set ON_ERROR_STOP on
\set reference `sed -n '/^## Functions and operators/,/^## How a query runs/p' docs/reference/sql-reference.md`
\pset format unaligned
\pset footer off
\pset null '\\N'

-- The engine's types, and those that only functions have. pgvector's clients look up `bit` when they connect.
CREATE TEMPORARY VIEW types AS
WITH plain AS (
    SELECT oid, typarray FROM pg_type
    WHERE typtype = 'p' AND typcategory = 'P' AND typname !~ '^_|^pg_' OR typname = ANY (string_to_array(
        'bit bool bpchar bytea char date float4 float8 inet int2 int2vector int4 int8 interval json jsonb jsonpath name '
        'numeric oid oidvector point regclass regcollation regnamespace regproc regprocedure regrole regtype '
        'text time timestamp timestamptz unknown uuid varchar', ' '))
)
SELECT * FROM pg_type WHERE oid IN (SELECT unnest(ARRAY[oid, typarray]) FROM plain);

CREATE TEMPORARY VIEW valued AS SELECT oid FROM types WHERE typname !~ '^_?bit$|range$';
CREATE TEMPORARY VIEW casts AS SELECT * FROM pg_cast WHERE ARRAY[castsource, casttarget] <@ ARRAY(TABLE valued);
CREATE TEMPORARY VIEW methods AS TABLE pg_am;
CREATE TEMPORARY VIEW classes AS
SELECT * FROM pg_opclass
WHERE opcmethod IN (SELECT oid FROM methods) AND opcintype IN (TABLE valued)
    AND (opcdefault OR opcname ~ '^varchar_ops$|_pattern_ops$|^jsonb_path_ops$');
CREATE TEMPORARY VIEW languages AS SELECT * FROM pg_language WHERE NOT lanispl;

-- The functions of the reference, and those that other rows or declared enums name.
CREATE TEMPORARY VIEW functions AS
WITH words AS (
    SELECT string_to_table(quoted[1], ' ') AS word FROM regexp_matches(:'reference', '`([^`]*)`', 'g') AS quoted
), named AS (
    SELECT oid FROM pg_proc
    WHERE pronamespace = 'pg_catalog'::regnamespace
        AND replace(proname, 'json_', 'jsonb_') IN (SELECT replace(word, 'json_', 'jsonb_') FROM words)
        AND proargtypes::oid[] || prorettype <@ ARRAY(TABLE valued)
    UNION SELECT unnest(ARRAY[typsubscript, typinput, typoutput, typreceive, typsend, typmodin, typmodout, typanalyze])
        FROM types
    UNION SELECT oid FROM pg_proc WHERE proname ~ '^enum_(in|out|recv|send)$'
    UNION SELECT castfunc FROM casts
    UNION SELECT amhandler FROM methods
    UNION SELECT lanvalidator FROM languages
)
SELECT * FROM pg_proc WHERE oid IN (SELECT unnest(ARRAY[oid, prosupport::oid]) FROM pg_proc JOIN named USING (oid));

\echo '# Rows of PostgreSQL 15, written by built_in.sql. Other columns have the defaults of layouts.txt.'
\echo '\n[pg_am]'
SELECT oid, amname, amhandler::oid, amtype FROM methods ORDER BY oid;
\echo '\n[pg_cast]'
SELECT * FROM casts ORDER BY oid;
\echo '\n[pg_collation]'
SELECT oid, collname, collprovider, collcollate, collctype FROM pg_collation WHERE oid < 1000 ORDER BY oid;
\echo '\n[pg_extension]'
SELECT oid, extname, extowner, extnamespace, extversion FROM pg_extension;
\echo '\n[pg_language]'
SELECT * FROM languages ORDER BY oid;
\echo '\n[pg_opclass]'
SELECT * FROM classes ORDER BY oid;
\echo '\n[pg_opfamily]'
SELECT * FROM pg_opfamily WHERE oid IN (SELECT opcfamily FROM classes) ORDER BY oid;
\echo '\n[pg_proc]'
SELECT oid, proname, prolang, procost, prorows, provariadic, prosupport::oid, prokind, proleakproof, proisstrict,
    proretset, provolatile, proparallel, pronargs, pronargdefaults, prorettype, proargtypes, proallargtypes, proargmodes,
    proargnames, prosrc
FROM functions ORDER BY oid;
\echo '\n[pg_settings]'
SELECT name, unit, context, vartype FROM pg_settings ORDER BY name COLLATE "C";
\echo '\n[pg_type]'
SELECT oid, typname, typnamespace, typlen, typbyval, typtype, typcategory, typispreferred, typsubscript::oid, typelem,
    typarray, typinput::oid, typoutput::oid, typreceive::oid, typsend::oid, typmodin::oid, typmodout::oid,
    typanalyze::oid, typalign, typstorage, typcollation
FROM types ORDER BY oid;
