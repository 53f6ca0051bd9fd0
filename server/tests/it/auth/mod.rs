//! Authentication, transport security and rate limits, against real servers.

mod accounts;
mod bodies;
mod browsers;
mod cluster;
mod databases;
mod forwarded;
mod imported_passwords;
mod jwt;
mod limits;
mod mail;
mod outside;
mod passkeys;
mod providers;
mod proxies;
mod routes;
mod startup;
mod tenants;
mod tls;
