//! Imports from PostgreSQL. The ignored tests start one of their own: `make test-postgres`, and `make long` for
//! those named `long_...`.

mod changes;
mod dumps;
mod follow;
mod follower;
mod kerberos;
mod losses;
mod managed;
mod restart;
mod sign_in;
mod source;
mod target;
