//! Whole applications: a schema with its data and its operations.

mod chinook;
mod place_order;
mod shop_data;
mod storefront;
