//! Functions, triggers, hooks and jobs, with real servers and a destination on loopback.

mod actions;
mod bundles;
mod commands;
mod crashes;
mod deliveries;
mod destinations;
mod fixture;
mod hooks;
mod limits;
mod mail_server;
mod reload;
mod smtp;
mod traces;
mod triggers;
