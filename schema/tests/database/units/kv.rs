//! The rows of the key-value space.

use vivarium_schema::internals::{pair_entry, pair_key, pair_value, queue_key, split_queue_key};
use vivarium_schema::kv::Entry;
use vivarium_storage::{Cell, DatabaseId, Version};

#[test]
fn rows_keep_their_bytes_and_decode() {
    let written = Entry { key: "a\0b".into(), value: b"[1]".to_vec(), version: Version(5), expires_at: Some(258) };
    let (pair, value) = (pair_key(DatabaseId(7), "carts", &written.key), pair_value(&written));
    assert_eq!(&*pair, b"\0\0\0\x07carts\0a\0b");
    assert_eq!(value, b"\x01\0\0\0\0\0\0\x01\x02[1]");
    assert_eq!(pair_entry(&pair, &Cell { version: Version(5), value: value.as_slice().into() }).unwrap(), written);
    let queued = queue_key(&pair, 258);
    assert_eq!(&*queued, b"\0\0\0\x07\0\0\0\0\0\0\0\x01\x02carts\0a\0b");
    assert!(split_queue_key(&pair).is_err());
    assert_eq!(split_queue_key(&queued).unwrap(), (258, pair));
}
