//! The rows that a query expects, and the memory that it is charged.

use vivarium_schema::Code;
use vivarium_schema::internals::{MemoryBudget, Sample, sampled_rows};
use vivarium_schema::view::Record;
use vivarium_storage::{FieldId, Value};

#[test]
fn a_sampled_list_is_capped_unless_more_was_counted() {
    // 64 values, at 1 % each by default.
    let rows = |records: f64, entries, long_share| {
        sampled_rows(0.64 * records, Sample { entries, long_share }, records).round() as u64
    };
    assert_eq!(rows(1e6, 2_560.0, 0.0), 2_560, "all were counted");
    assert_eq!(rows(1e6, 2_108.0, 1.0 / 16.0), 42_108, "four are common");
    assert_eq!(rows(1e6, 32_768.0, 1.0), 300_000, "all are common");
    assert_eq!(rows(60_000.0, 32_768.0, 1.0), 32_768, "more than the cap was counted");
    assert_eq!(rows(40_000.0, 32_768.0, 1.0), 25_600, "a sample only lowers the estimate");
}

/// A record whose clones share a document of about 600,000 bytes.
fn large_record(byte: u8) -> Record {
    Record::detached(FieldId(1), Value::Bytes(vec![byte; 600_000])).unwrap()
}

#[test]
fn a_document_that_records_share_counts_once() {
    let record = large_record(7);
    let mut memory = MemoryBudget::new(1_700_000);
    memory.keep(&vec![record.clone(); 100], &[]).unwrap();
    memory.keep(&[record.clone(), record], &[]).unwrap();
    assert!(memory.check(600_000).is_err());
    let failure = memory.keep(&[large_record(8)], &[]).unwrap_err();
    assert_eq!(failure.code, Code::QueryTooComplex);
    assert!(failure.message.contains("limits.memory_bytes_max"), "{}", failure.message);
}
