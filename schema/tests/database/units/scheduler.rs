//! The turns in which callers get an engine.

use vivarium_schema::internals::Scheduler;
use vivarium_schema::plan::Limits;
use vivarium_storage::DatabaseId;
use vivarium_storage::fair_queue::{Class, Party};

#[test]
fn clients_go_before_jobs_and_no_class_starves() {
    let scheduler = Scheduler::new(&Limits { engines_max: 1, ..Limits::default() });
    let party = |class| Party { class, database: DatabaseId(1), name: String::new() };
    let (blocker, _) = scheduler.engines.join(&party(Class::Background));
    let classes = [Class::Background, Class::Public, Class::Client];
    let arrivals = classes.into_iter().flat_map(|class| [class; 40]);
    let mut tickets = Vec::from_iter(arrivals.map(|class| (class, scheduler.engines.join(&party(class)).0)));
    drop(blocker);
    let mut serve = || tickets.remove(tickets.iter().position(|(_, ticket)| ticket.has_permit()).unwrap()).0;
    let served = Vec::from_iter((0..35).map(|_| serve()));
    assert!(!served[..16].contains(&Class::Background), "{served:?}");
    assert_eq!(classes.map(|class| served.iter().filter(|each| **each == class).count()), [1, 9, 25]);
}
