//! The root types of the schema, and its limits.

use crate::running::{RunningMutation, RunningQuery};
use crate::sql_sessions::{SqlSessionMutation, SqlSessionQuery};
use crate::{
    SetupWarnings, audit, databases, encryption, expiry, grants, keys, mutation, privileges, query, shards, undrop,
    users,
};
use async_graphql::{EmptySubscription, MergedObject, Schema};
use std::sync::Arc;
use vivarium_http::{AppState, Metrics, OutsideServices};

/// The introspection query of graphql-js is 15 deep; nothing else that this schema can be asked comes near it.
const DEPTH_MAX: usize = 20;
/// Above the complexity of any useful query of this schema.
const COMPLEXITY_MAX: usize = 1_000;
const DIRECTIVES_MAX: usize = 20;
const RECURSION_MAX: usize = 32;

/// Inspects the database and its cluster.
#[derive(Default, MergedObject)]
pub struct Query(
    query::CoreQuery,
    keys::KeyQuery,
    users::UserQuery,
    grants::GrantQuery,
    audit::AuditQuery,
    databases::DatabaseQuery,
    RunningQuery,
    SqlSessionQuery,
    expiry::ExpiryQuery,
    undrop::UndropQuery,
    crate::erasure::ErasureQuery,
    shards::ShardQuery,
    encryption::EncryptionQuery,
    crate::jobs::JobQuery,
    crate::module::ModuleQuery,
    crate::migrations::MigrationQuery,
    crate::backup::BackupQuery,
    crate::copies::CopyQuery,
);

/// Changes the database and its cluster.
#[derive(Default, MergedObject)]
pub struct Mutation(
    mutation::CoreMutation,
    keys::KeyMutation,
    users::UserMutation,
    databases::DatabaseMutation,
    RunningMutation,
    SqlSessionMutation,
    expiry::ExpiryMutation,
    undrop::UndropMutation,
    shards::ShardMutation,
    encryption::EncryptionMutation,
    crate::erasure::ErasureMutation,
    crate::compaction::CompactionMutation,
    crate::leftovers::PurgeMutation,
    crate::jobs::JobMutation,
    crate::copies::CopyMutation,
    crate::mail::MailMutation,
);

/// The executable control plane.
pub type AdminSchema = Schema<Query, Mutation, EmptySubscription>;

/// Builds the control plane over a server's state and query statistics.
pub fn schema(state: AppState, metrics: &Metrics, services: &OutsideServices) -> AdminSchema {
    Schema::build(Query::default(), Mutation::default(), EmptySubscription)
        .extension(privileges::PrivilegeCheck)
        .data(state)
        .data(Arc::clone(&metrics.operations))
        .data(Arc::clone(&metrics.running))
        .data(Arc::clone(&metrics.sessions))
        .data(Arc::clone(&metrics.backups.own))
        .data(crate::copies::SpareBytes::new(metrics))
        .data(SetupWarnings::new(services))
        .data(Arc::clone(&services.functions))
        .limit_depth(DEPTH_MAX)
        .limit_complexity(COMPLEXITY_MAX)
        .limit_directives(DIRECTIVES_MAX)
        .limit_recursive_depth(RECURSION_MAX)
        .finish()
}
