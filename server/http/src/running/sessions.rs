//! The SQL sessions of this node: who may open one, their shares of the memory, and the list in which admins end them.
//!
//! Invariant: an admin of one database can neither see nor end the sessions of another.

use super::lock;
use super::operation::name_of;
use crate::auth::{Caller, Privilege};
use crate::config::SqlSettings;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::Instant;
use vivarium_schema::memory::{Limit, MemoryBudget};
use vivarium_schema::shared_pool::SharedPool;
use vivarium_schema::{ApiError, Code, Database};
use vivarium_sql::port::{Activity, Backend, Signal};
use vivarium_storage::DatabaseId;

/// The sessions of a node.
#[derive(Default)]
pub struct SqlSessions {
    open: Mutex<BTreeMap<String, Arc<SqlSession>>>,
    shares: Mutex<Option<Shares>>,
}

/// A session that has signed in.
pub(crate) struct SqlSession {
    pub caller: Caller,
    pub is_public: bool,
    pub address: IpAddr,
    pub began: Instant,
    pub backend: Arc<Backend>,
    pub memory: MemoryBudget,
}

/// Keeps a session in the list until it is dropped.
pub(crate) struct ListedSession {
    sessions: Arc<SqlSessions>,
    id: String,
    pub session: Arc<SqlSession>,
}

/// What operators are told about a session.
pub struct SessionDescription {
    /// The id of its connection, which is also the request id of its statements.
    pub id: String,
    /// The value of `pg_backend_pid()`.
    pub pid: u32,
    /// The name of its database.
    pub database: String,
    /// The caller's name, such as `key:reports`, or `anonymous`.
    pub caller: String,
    /// The client's address, as rate limits see it.
    pub address: IpAddr,
    /// What it is doing, and for how long.
    pub activity: (Activity, Duration),
    /// How long it has been open.
    pub age: Duration,
    /// What it holds of the node's memory budget.
    pub memory_bytes: usize,
}

/// The memory budgets above those of single sessions.
struct Shares {
    all: MemoryBudget,
    /// By database, and whether it is the share of `public` within that database's.
    databases: BTreeMap<(DatabaseId, bool), MemoryBudget>,
}

impl SqlSessions {
    /// The sessions in the caller's database, or in all without one. Those that hold the most memory come first.
    pub fn list(&self, in_database_of: Option<&Caller>) -> Vec<SessionDescription> {
        let open = lock(&self.open);
        let wanted = open.iter().filter(|(_, session)| in_database_of.is_none_or(|admin| session.is_beside(admin)));
        let mut found = Vec::from_iter(wanted.map(|(id, session)| session.describe(id)));
        found.sort_by_key(|session| std::cmp::Reverse((session.memory_bytes, session.age)));
        found
    }

    /// Tells a session to end. False if this admin has none with the id.
    pub fn end(&self, admin: &Caller, id: &str) -> bool {
        let is_allowed = |session: &Arc<SqlSession>| admin.has(Privilege::ClusterAdmin) || session.is_beside(admin);
        let Some(session) = lock(&self.open).get(id).cloned().filter(is_allowed) else { return false };
        session.backend.terminate();
        let (admin, caller) = (name_of(admin), name_of(&session.caller));
        let database = &*session.caller.database_name;
        tracing::warn!(admin, database, caller, request_id = id, "an admin terminated an SQL session");
        true
    }

    /// The sessions that a caller may see in SQL, with their addresses. `own` is the id of its own.
    pub(crate) fn open_to(&self, caller: &Caller, own: &str) -> Vec<(Arc<Backend>, IpAddr)> {
        let open = lock(&self.open);
        let visible = open.iter().filter(|(id, session)| *id == own || session.is_open_to(caller));
        visible.map(|(_, session)| (Arc::clone(&session.backend), session.address)).collect()
    }

    /// Signals one of those. False if the caller's database has no session with this `pid`.
    pub(crate) fn signal(&self, (caller, own): (&Caller, &str), pid: u32, signal: Signal) -> Result<bool, ApiError> {
        let open = lock(&self.open);
        let found = open.iter().find(|(_, session)| session.backend.id() == pid && session.is_beside(caller));
        let Some((id, session)) = found else { return Ok(false) };
        if id != own && !session.is_open_to(caller) {
            return Err(ApiError::new(Code::Forbidden, "only an admin may cancel or terminate this session"));
        }
        match signal {
            Signal::Cancel => session.backend.cancel(),
            Signal::Terminate => session.backend.terminate(),
        }
        let (sender, caller) = (name_of(caller), name_of(&session.caller));
        let (database, request_id) = (&*session.caller.database_name, id.as_str());
        tracing::warn!(sender, database, caller, request_id, ?signal, "an SQL session was signalled");
        Ok(true)
    }

    /// What all sessions hold of the node's memory budget.
    pub(crate) fn memory_bytes(&self) -> usize {
        lock(&self.shares).as_ref().map_or(0, |shares| shares.all.bytes())
    }

    /// Lists a session, or names the limit that has no room for it.
    pub(crate) fn add(
        self: &Arc<Self>,
        id: &str,
        session: SqlSession,
        settings: &SqlSettings,
        public_percent: usize,
    ) -> Result<ListedSession, String> {
        let mut open = lock(&self.open);
        let caller = &session.caller;
        let (all, public) = (open.len(), open.values().filter(|each| each.is_public).count());
        // Before the first key every client is an admin, and nobody needs room.
        let is_reserved = caller.has(Privilege::ClusterAdmin) && caller.session.is_revocable();
        let quota = caller.database.as_ref().and_then(|database| database.quotas().sessions);
        let visitors_beside = open.values().filter(|each| each.is_beside(caller) && each.is_public).count();
        let others_beside = open.values().filter(|each| each.is_beside(caller) && !each.is_public).count();
        // As in a `SharedPool`, visitors count against other callers only with their share.
        let counted_max = match quota {
            Some(quota) if !session.is_public => SharedPool::visitor_share(quota as usize, public_percent),
            _ => usize::MAX,
        };
        let beside = others_beside + visitors_beside.min(counted_max);
        let limits = [
            (all, is_reserved.then(|| settings.sessions_max()), "sql.connections_max and sql.admin_connections"),
            (all, (!is_reserved).then_some(settings.connections_max), "sql.connections_max"),
            (beside, quota.filter(|_| !is_reserved).map(|quota| quota as usize), "the database's quota of sessions"),
            (
                public,
                session.is_public.then(|| SharedPool::visitor_share(settings.connections_max, public_percent)),
                "rate_limits.public_share_percent",
            ),
        ];
        for (count, limit, name) in limits {
            if let Some(limit) = limit.filter(|limit| count >= *limit) {
                return Err(format!("the limit is {limit} ({name})"));
            }
        }
        let session = Arc::new(session);
        open.insert(id.to_owned(), Arc::clone(&session));
        Ok(ListedSession { sessions: Arc::clone(self), id: id.to_owned(), session })
    }

    /// The memory budget of a new session. `public_percent` is given for a caller that has only that role.
    pub(crate) fn budget(
        &self,
        database: &Database,
        settings: &SqlSettings,
        public_percent: Option<usize>,
    ) -> MemoryBudget {
        let part = |whole: &MemoryBudget, percent: usize| whole.bytes_max() / 100 * percent;
        let share = |whole: &MemoryBudget, name, bytes_max| whole.share(Limit { name, bytes_max });
        let (node, mut shares) = (database.memory(), lock(&self.shares));
        let Shares { all, databases } = shares.get_or_insert_with(|| {
            let bytes_max = part(node, settings.memory_percent.into());
            Shares { all: share(node, "all SQL sessions (sql.memory_percent)", bytes_max), databases: BTreeMap::new() }
        });
        databases.retain(|_, budget| budget.is_in_use());
        let bytes_max = part(node, settings.database_memory_percent.into());
        let new = || share(all, "the sessions of a database (sql.database_memory_percent)", bytes_max);
        let mut parent = databases.entry((database.id(), false)).or_insert_with(new).clone();
        if let Some(percent) = public_percent {
            let name = "the public sessions of a database (rate_limits.public_share_percent)";
            let public = share(&parent, name, part(&parent, percent));
            parent = databases.entry((database.id(), true)).or_insert(public).clone();
        }
        share(&parent, "a session (sql.session_memory_percent)", part(node, settings.session_memory_percent.into()))
    }
}

impl SqlSession {
    fn is_beside(&self, other: &Caller) -> bool {
        self.caller.database.as_ref().map(Database::id) == other.database.as_ref().map(Database::id)
    }

    /// Strangers share a key that has only the role `public`, so it gives no right over its other sessions.
    fn is_open_to(&self, other: &Caller) -> bool {
        let has_same_key =
            self.caller.principal.name == other.principal.name && self.caller.cluster_wide == other.cluster_wide;
        self.is_beside(other) && (other.has(Privilege::Admin) || has_same_key && !self.is_public)
    }

    fn describe(&self, id: &str) -> SessionDescription {
        SessionDescription {
            id: id.to_owned(),
            pid: self.backend.id(),
            database: self.caller.database_name.to_string(),
            caller: name_of(&self.caller),
            address: self.address,
            activity: self.backend.activity(),
            age: self.began.elapsed(),
            memory_bytes: self.memory.bytes(),
        }
    }
}

impl Drop for ListedSession {
    fn drop(&mut self) {
        lock(&self.sessions.open).remove(&self.id);
    }
}
