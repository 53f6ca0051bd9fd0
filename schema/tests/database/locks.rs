//! Advisory locks, where no SQL client could arrange the case.

use crate::live::fixture::{DAY, Host, Session, TASKS};
use vivarium_schema::interactive::{AdvisoryLock, Interactive, LockHolder, Mode};
use vivarium_storage::runtime::now;

#[tokio::test]
async fn no_evicted_holder_commits_although_several_share_a_cell() {
    let host = Host::open(TASKS).await;
    let lock = |is_shared| [AdvisoryLock { key: 1, is_pair: false, is_shared }].into();
    // Of 60 random numbers, some have the same lowest byte.
    let holders = Vec::from_iter((0..60).map(|_| LockHolder::new(&host.main, 0)));
    for holder in &holders {
        assert!(holder.hold(lock(true)).await.unwrap());
    }
    let taker = LockHolder::new(&host.main, 0);
    // A renewal may come between the jump of the clock and the request.
    for days in 1.. {
        host.travel_to(DAY * days);
        if taker.hold(lock(false)).await.unwrap() {
            break;
        }
    }
    let admin = Session::admin();
    let mut block = Interactive::begin(&host.main, &admin, Mode::ReadWrite, now() + DAY).await.unwrap();
    assert!(block.depend_on_locks(&taker).is_ok());
    assert_eq!(holders.iter().filter(|holder| block.depend_on_locks(holder).is_ok()).count(), 0);
}
