//! Authentication of HTTP requests.

pub mod jwt;
