//! The REST API, against real servers.

mod access;
pub mod client;
mod cluster;
mod guards;
mod keys;
mod management;
mod reads;
mod sdl;
mod writes;
