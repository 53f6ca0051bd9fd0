//! The privilege that each root field requires. Nested fields are covered by their root field.
//!
//! Invariant: a root field without an entry here is refused to every caller.

use super::error::coded;
use async_graphql::async_trait::async_trait;
use async_graphql::extensions::{Extension, ExtensionContext, ExtensionFactory, NextResolve, ResolveInfo};
use async_graphql::{PathSegment, ServerResult, Value};
use std::sync::Arc;
use vivarium_http::{Caller, Privilege};
use vivarium_schema::Code;

/// Checks the caller's privilege before a root field is resolved.
pub struct PrivilegeCheck;

/// With `cluster: true`, the fields for keys and the audit log also need a cluster admin. The database checks that.
fn required(root: &str, field: &str) -> Option<Privilege> {
    Some(match (root, field) {
        ("Query", "__schema" | "__type" | "caller") => Privilege::Operator,
        ("Query", "status" | "cluster" | "shards" | "backup") => Privilege::Monitor,
        ("Query", "schema" | "schemaHistory" | "diffSchema" | "schemaProgress" | "api")
        | ("Query", "pendingMigrations" | "collections" | "indexes" | "costliestOperations" | "explain" | "verify")
        | ("Query", "buckets" | "runningOperations" | "sqlSessions" | "erasurePreview" | "copies")
        | ("Mutation", "cancelOperation" | "endSqlSession" | "purgeRemovedFields" | "detachRecord")
        | ("Query", "keys" | "users" | "grants" | "audit" | "verifyAudit" | "database" | "expiry")
        | ("Mutation", "applySchema" | "createKey" | "rotateKey" | "revokeKey" | "confirmClock")
        | ("Mutation", "blockUser" | "unblockUser" | "signOutUser" | "signOutSubject" | "setPasswordHash") => {
            Privilege::Admin
        }
        ("Query", "user") | ("Mutation", "unlinkCredential") => Privilege::Admin,
        ("Query", "dropped" | "unfinishedRestore") | ("Mutation", "undrop" | "cancelRestore") => Privilege::Admin,
        ("Query", "jobStatus" | "jobs" | "functionLog")
        | ("Mutation", "retryJobs" | "dropJobs" | "pauseJobs" | "resumeJobs") => Privilege::Admin,
        ("Query", "databases" | "databasePage" | "databaseCopy" | "encryption")
        | ("Mutation", "rotateEncryption" | "abandonMasterKey")
        | ("Mutation", "compact" | "copyDatabase" | "openDatabase" | "sendTestMail" | "startSession")
        | ("Mutation", "createDatabase" | "setQuotas" | "dropDatabase" | "undropDatabase" | "purgeDatabase")
        | ("Mutation", "setReplicas" | "pauseShardMoves" | "resumeShardMoves" | "cancelRemoval")
        | ("Mutation", "removeMember" | "transferLeadership" | "preferRegions") => Privilege::ClusterAdmin,
        _ => return None,
    })
}

impl ExtensionFactory for PrivilegeCheck {
    fn create(&self) -> Arc<dyn Extension> {
        Arc::new(PrivilegeCheck)
    }
}

#[async_trait]
impl Extension for PrivilegeCheck {
    async fn resolve(
        &self,
        context: &ExtensionContext<'_>,
        info: ResolveInfo<'_>,
        next: NextResolve<'_>,
    ) -> ServerResult<Option<Value>> {
        if info.path_node.parent.is_none()
            && let Err(error) = check(context, &info)
        {
            let path = vec![PathSegment::Field(info.alias.unwrap_or(info.name).to_owned())];
            return Err(error.into_server_error(info.field.name.pos).with_path(path));
        }
        next.run(context, info).await
    }
}

fn check(context: &ExtensionContext<'_>, info: &ResolveInfo<'_>) -> async_graphql::Result<()> {
    let privilege = required(info.parent_type, info.name)
        .ok_or_else(|| coded(format!("No privilege allows the field {}.", info.name), Code::Forbidden))?;
    context.data::<Caller>()?.require(privilege).map_err(|failure| coded(failure.message, failure.code))
}
