//! Plans and executes SQL queries with PostgreSQL's semantics. It knows no collection, socket or clock.
