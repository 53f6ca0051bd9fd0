//! Watches for which no task waits: one that fires puts its database into a set.

use crate::database::lock::lock;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::task::{Context, Wake, Waker};
use tokio::sync::Notify;
use vivarium_storage::DatabaseId;
use vivarium_storage::runtime::BoxFuture;

/// The databases whose alarms have fired.
#[derive(Default)]
pub(super) struct Alarms {
    /// The applier takes this lock, so its holder does nothing else.
    fired: Mutex<BTreeSet<DatabaseId>>,
    pub(super) notify: Notify,
}

/// Fires once, unless it is dropped first.
pub(super) struct Alarm {
    trigger: Arc<Trigger>,
    _watch: Mutex<BoxFuture<'static, ()>>,
}

struct Trigger {
    database: DatabaseId,
    has_fired: AtomicBool,
    alarms: Arc<Alarms>,
}

impl Alarms {
    /// An alarm that fires when `watch` is ready, or may be.
    pub(super) fn set(self: &Arc<Alarms>, database: DatabaseId, mut watch: BoxFuture<'static, ()>) -> Alarm {
        let trigger = Arc::new(Trigger { database, has_fired: AtomicBool::new(false), alarms: self.clone() });
        if watch.as_mut().poll(&mut Context::from_waker(&Waker::from(trigger.clone()))).is_ready() {
            trigger.wake_by_ref();
        }
        Alarm { trigger, _watch: Mutex::new(watch) }
    }

    pub(super) fn add(&self, database: DatabaseId) {
        lock(&self.fired).insert(database);
        self.notify.notify_one();
    }

    pub(super) fn take(&self) -> BTreeSet<DatabaseId> {
        std::mem::take(&mut *lock(&self.fired))
    }
}

impl Alarm {
    pub(super) fn fire(&self) {
        self.trigger.wake_by_ref();
    }

    pub(super) fn has_fired(&self) -> bool {
        self.trigger.has_fired.load(SeqCst)
    }
}

impl Drop for Alarm {
    fn drop(&mut self) {
        // The end of a watch wakes too.
        self.trigger.has_fired.store(true, SeqCst);
    }
}

impl Wake for Trigger {
    fn wake(self: Arc<Trigger>) {
        if !self.has_fired.swap(true, SeqCst) {
            self.alarms.add(self.database);
        }
    }
}
