//! Whole applications: a schema with its data and its operations.

mod chinook;
mod shop_data;
mod storefront;
