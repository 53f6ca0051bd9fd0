//! Reads: filters, orders, pages, aggregates and their plans.

mod abstract_types;
mod aggregates;
mod computed;
mod embedded;
mod explain;
mod feeds;
mod golden;
mod groups;
mod multi_index;
mod parts_and_shuffles;
mod read_cost;
mod select;
mod snapshots;
