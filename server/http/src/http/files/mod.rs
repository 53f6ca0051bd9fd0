//! Files over HTTP: multipart uploads to `/graphql`, downloads from `/files`, and the tokens that those may carry.

mod arrival;
pub(super) mod download;
mod file_map;
pub(super) mod pace;
mod part_name;
mod pieces;
mod range;
pub(super) mod token;
pub(super) mod upload;
