//! Documents round-trip, corruption is detected, and no validated document causes a panic.

use super::*;
use crate::value::sample;
use crate::{DocumentId, value::Decimal};
use insta::assert_snapshot;
use proptest::prelude::*;
use std::collections::BTreeMap;
use std::hint::black_box;

fn written(fields: &BTreeMap<u16, Value>) -> Vec<u8> {
    let mut builder = DocumentBuilder::new();
    fields.iter().for_each(|(field, value)| builder.set(FieldId(*field), value.clone()));
    builder.finish(7, Some(Version(9))).expect("samples are small")
}

fn with_checksum(mut bytes: Vec<u8>) -> Vec<u8> {
    if bytes.len() >= CHECKSUM_BYTES {
        let body = bytes.len() - CHECKSUM_BYTES;
        let checksum = crc32c::crc32c(&bytes[..body]);
        bytes[body..].copy_from_slice(&checksum.to_le_bytes());
    }
    bytes
}

/// Reads every value.
fn read_everything(document: Document<'_>) {
    let _ = (document.created(), document.schema());
    for (field, value) in document.iter() {
        read_value(value);
        assert_eq!(document.field(field).compare(&value), std::cmp::Ordering::Equal);
        document.field(FieldId(field.0.wrapping_add(1)));
    }
}

fn read_value(value: ValueRef<'_>) {
    let _ = value.to_value();
    match value {
        ValueRef::List(list) => {
            assert_eq!(list.iter().count(), list.len());
            list.iter().for_each(read_value);
        }
        ValueRef::Record(record) => record.iter().for_each(|(field, value)| {
            read_value(record.field(field));
            read_value(value);
        }),
        ValueRef::Map(map) => map.iter().for_each(|(key, value)| {
            assert!(map.get(key).is_some());
            read_value(value);
        }),
        _ => {}
    }
}

/// A document with every type in it.
fn specimen() -> BTreeMap<u16, Value> {
    let inner = vec![(FieldId(1), Value::Int(1)), (FieldId(300), Value::Date(1))];
    let map = vec![("k".to_owned(), Value::Null), ("é".to_owned(), Value::List(vec![Value::Bool(false)]))];
    BTreeMap::from([
        (1, Value::Bool(true)),
        (2, Value::Int(-1)),
        (3, Value::Int(i64::MAX)),
        (5, Value::Float(0.5)),
        (6, Value::Decimal(Decimal::new(-1999, 2))),
        (7, Value::String("héllo".to_owned())),
        (8, Value::Bytes(vec![0, 255])),
        (9, Value::DateTime(1)),
        (10, Value::Date(-1)),
        (11, Value::Duration(2)),
        (12, Value::Uuid(DocumentId([0x11; 16]))),
        (13, Value::List(vec![Value::Int(1), Value::Null, Value::String(String::new())])),
        (14, Value::Record(inner)),
        (900, Value::Map(map)),
    ])
}

proptest! {
    #[test]
    fn documents_round_trip(fields in sample::fields(), absent: u16) {
        let bytes = written(&fields);
        let document = Document::open(&bytes).unwrap();
        prop_assert_eq!((document.schema(), document.created()), (7, Some(Version(9))));
        for (field, value) in &fields {
            prop_assert_eq!(&document.field(FieldId(*field)).to_value(), value);
            prop_assert!(value.compare_ref(&document.field(FieldId(*field))).is_eq());
        }
        if !fields.contains_key(&absent) {
            prop_assert!(document.field(FieldId(absent)).is_null());
        }
        let present: Vec<_> = fields.iter().filter(|(_, value)| !value.is_null()).collect();
        let read: Vec<_> = document.iter().map(|(field, value)| (field.0, value.to_value())).collect();
        prop_assert!(read.iter().map(|(field, value)| (field, value)).eq(present));
        prop_assert_eq!(DocumentBuilder::from_document(document).finish(7, Some(Version(9))).unwrap(), bytes);
    }

    #[test]
    fn the_encoding_is_independent_of_field_order(fields in sample::fields().prop_shuffle_pairs(), replaced in sample::value()) {
        let mut builder = DocumentBuilder::new();
        for (field, value) in &fields {
            builder.set(FieldId(*field), replaced.clone());
            builder.set(FieldId(*field), value.clone());
        }
        prop_assert_eq!(builder.finish(7, Some(Version(9))).unwrap(), written(&fields.into_iter().collect()));
    }

    #[test]
    fn a_flipped_bit_is_detected(fields in sample::fields(), at: prop::sample::Index, bit in 0..8u32) {
        let mut bytes = written(&fields);
        let at = at.index(bytes.len());
        bytes[at] ^= 1 << bit;
        prop_assert!(Document::open(&bytes).is_err());
    }

    #[test]
    fn corruption_under_a_valid_checksum_never_panics(
        fields in sample::fields(),
        damage in prop::collection::vec((any::<prop::sample::Index>(), prop_oneof![any::<u8>(), 0..20u8]), 1..4),
    ) {
        let mut bytes = written(&fields);
        for (at, byte) in damage {
            let at = at.index(bytes.len());
            bytes[at] = byte;
        }
        let bytes = with_checksum(bytes);
        if let Ok(document) = Document::open(&bytes) {
            read_everything(document);
        }
        for field in fields.keys().map(|id| FieldId(*id)) {
            match check::some_fields(&bytes, std::iter::once(field)) {
                Ok(table) => drop(black_box(table.field(field).to_value())),
                Err(_) => prop_assert!(Document::open(&bytes).is_err()),
            }
        }
    }

    #[test]
    fn made_up_bytes_never_panic(body in prop::collection::vec(prop_oneof![0..20u8, any::<u8>()], 0..80), count in 0..4u8) {
        let mut bytes = vec![FORMAT, 0, count, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];
        bytes.extend(body);
        bytes.extend([0; CHECKSUM_BYTES]);
        if let Ok(document) = Document::open(&with_checksum(bytes)) {
            read_everything(document);
        }
    }
}

/// Fields in an order unrelated to their ids.
trait Shuffled: Strategy<Value = BTreeMap<u16, Value>> + Sized {
    fn prop_shuffle_pairs(self) -> impl Strategy<Value = Vec<(u16, Value)>> {
        self.prop_map(|fields| fields.into_iter().collect::<Vec<_>>()).prop_shuffle()
    }
}
impl<S: Strategy<Value = BTreeMap<u16, Value>>> Shuffled for S {}

#[test]
fn every_single_change_of_a_specimen_is_survived() {
    let bytes = written(&specimen());
    read_everything(Document::open(&bytes).unwrap());
    for end in 0..bytes.len() {
        assert!(Document::open(&bytes[..end]).is_err(), "cut at {end}");
        if let Ok(document) = Document::open(&with_checksum(bytes[..end].to_vec())) {
            read_everything(document);
        }
    }
    for at in 0..bytes.len() {
        for byte in 0..=255 {
            let mut changed = bytes.clone();
            changed[at] = byte;
            assert_eq!(Document::open(&changed).is_ok(), changed == bytes, "byte {at} as {byte}");
            if let Ok(document) = Document::open(&with_checksum(changed)) {
                read_everything(document);
            }
        }
    }
}

#[test]
fn null_removes_a_field() {
    let mut builder = DocumentBuilder::new();
    builder.set(FieldId(1), Value::Int(1));
    builder.set(FieldId(2), Value::Int(2));
    builder.set(FieldId(1), Value::Null);
    builder.set(FieldId(3), Value::Null);
    let bytes = builder.finish(1, None).unwrap();
    let document = Document::open(&bytes).unwrap();
    assert!(document.field(FieldId(1)).is_null());
    assert_eq!(document.iter().count(), 1);
    assert_eq!(document.created(), None);
}

fn nested(depth: usize) -> Value {
    (0..depth).fold(Value::Int(1), |inner, level| match level % 3 {
        0 => Value::List(vec![inner]),
        1 => Value::Record(vec![(FieldId(1), inner)]),
        _ => Value::Map(vec![("k".to_owned(), inner)]),
    })
}

#[test]
fn depth_is_bounded_on_both_sides() {
    let finish = |value| {
        let mut builder = DocumentBuilder::new();
        builder.set(FieldId(1), value);
        builder.finish(1, None)
    };
    let deepest = finish(nested(DEPTH_MAX)).unwrap();
    assert!(Document::open(&deepest).is_ok());
    assert_snapshot!(finish(nested(DEPTH_MAX + 1)).unwrap_err(), @"value is nested deeper than 64 levels");
    // Wrap the deepest allowed value in one more list, by hand.
    let length = |bytes: usize| [bytes as u8, (bytes >> 8) as u8, (bytes >> 16) as u8];
    let end = deepest.len() - CHECKSUM_BYTES;
    let inner = &deepest[HEADER_BYTES + encode::ROW_BYTES..end];
    let list = [&[TAG_LIST], &length(1)[..], &length(inner.len()), inner].concat();
    let header = &deepest[..HEADER_BYTES + 2];
    let deeper = [header, &length(list.len()), &list, &[0; CHECKSUM_BYTES]].concat();
    assert_snapshot!(Document::open(&with_checksum(deeper)).unwrap_err(), @"corrupt document: lists and objects nest too deep");
}

#[test]
fn a_document_that_is_too_long_is_refused() {
    let finish = |bytes: usize| {
        let mut builder = DocumentBuilder::new();
        builder.set(FieldId(1), Value::Bytes(vec![0; bytes]));
        builder.finish(1, None)
    };
    let around = HEADER_BYTES + encode::ROW_BYTES + 1 + CHECKSUM_BYTES;
    let longest = finish(DOCUMENT_BYTES_MAX - around).unwrap();
    assert_eq!(longest.len(), DOCUMENT_BYTES_MAX);
    assert!(Document::open(&longest).is_ok());
    assert_snapshot!(finish(DOCUMENT_BYTES_MAX - around + 1).unwrap_err(), @"document is longer than 16777216 bytes");
    assert!(finish(DOCUMENT_BYTES_MAX * 2).is_err());
}

#[test]
fn unknown_formats_and_cuts_are_named() {
    let mut newer = written(&specimen());
    newer[0] = 2;
    assert_snapshot!(Document::open(&newer).unwrap_err(), @"corrupt document: its checksum does not match");
    assert_snapshot!(Document::open(&with_checksum(newer)).unwrap_err().within("doc"), @"corrupt document in doc: its format is unknown to this release");
    assert_snapshot!(Document::open(&[]).unwrap_err(), @"corrupt document: its length is invalid");
}

#[test]
fn the_document_encoding_is_stable() {
    let bytes = written(&specimen());
    let hex = |bytes: &[u8]| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
    let rows = HEADER_BYTES + specimen().len() * encode::ROW_BYTES;
    let mut drawn = format!("{}\n", hex(&bytes[..HEADER_BYTES]));
    let mut start = rows;
    for row in bytes[HEADER_BYTES..rows].as_chunks().0 {
        let end = rows + view::end(row);
        drawn += &format!("{} {}\n", hex(row), hex(&bytes[start..end]));
        start = end;
    }
    drawn += &hex(&bytes[start..]);
    assert_snapshot!(drawn, @r#"
    01000e00070000000900000000000000
    0100010000 03
    0200030000 04ff
    03000c0000 04ffffffffffffff7f
    0500150000 05000000000000e03f
    06001b0000 0682cf070000
    0700220000 0768c3a96c6c6f
    0800250000 0800ff
    09002e0000 090100000000000000
    0a00330000 0affffffff
    0b003c0000 0b0200000000000000
    0c004d0000 0c11111111111111111111111111111111
    0d005e0000 0d03000002000004010100000101000007
    0e00720000 0e020001000200002c0107000004010a01000000
    84038e0000 0f0200000100006b01000001020000c3a90800000d01000001000002
    2606106a
    "#);
}

/// `cargo test -p vivarium-storage --release costs -- --ignored --nocapture --test-threads 1`
#[test]
#[ignore = "a measure, not a test"]
fn document_costs() {
    let fields = specimen();
    let bytes = written(&fields);
    println!("{} fields in {} bytes", fields.len(), bytes.len());
    println!("nothing: {:.1} ns", sample::nanoseconds(|| black_box(7)));
    println!("open: {:.1} ns", sample::nanoseconds(|| Document::open(black_box(&bytes))));
    for (field, what) in [(2, "int"), (7, "string"), (6, "decimal"), (12, "uuid"), (900, "map"), (4, "absent")] {
        let read = || Document::trusted(black_box(&bytes)).field(black_box(FieldId(field)));
        println!("{what}: {:.1} ns", sample::nanoseconds(read));
    }
    println!("write: {:.1} ns", sample::nanoseconds(|| written(&fields)));
}

fn segment_of(values: &[Value]) -> Segment {
    let mut builder = SegmentBuilder::new(IdRange { start: DocumentId::MIN, end: None }, &[FieldId(1)], usize::MAX);
    for (nth, value) in (0..).zip(values) {
        builder.push(DocumentId([nth; 16]), Document::trusted(&written(&[(1, value.clone())].into())));
    }
    builder.finish()
}

/// The values of a column by their ids, and changes to them.
type ChangedColumn = (Vec<Value>, BTreeMap<u8, Option<Value>>);

/// Most changes have the column's type.
fn changed_column() -> impl Strategy<Value = ChangedColumn> {
    fn of(value: impl Strategy<Value = Value> + 'static) -> BoxedStrategy<ChangedColumn> {
        let value = prop_oneof![1 => Just(Value::Null), 5 => value].boxed();
        let change = prop::option::weighted(0.8, prop_oneof![1 => sample::number(), 20 => value.clone()]);
        (prop::collection::vec(value, 0..20), prop::collection::btree_map(0..22_u8, change, 0..5)).boxed()
    }
    prop_oneof![
        of(sample::value()),
        of(sample::number()),
        of(sample::int().prop_map(Value::Int)),
        of((i64::MAX - 3..=i64::MAX).prop_map(Value::Duration)),
        of(any::<i32>().prop_map(Value::Date)),
        of(sample::float().prop_map(Value::Float)),
        of((-999..999_i64).prop_map(|cents| Value::Decimal(Decimal::new(cents, 2)))),
        of("[a-c]".prop_map(Value::String)),
    ]
}

/// Checks that a segment has these rows and their order, and no further value.
fn check_segment(segment: &Segment, rows: &BTreeMap<u8, Value>) {
    let column = segment.column(FieldId(1));
    assert_eq!(segment.ids(), Vec::from_iter(rows.keys().map(|nth| DocumentId([*nth; 16]))));
    assert_eq!([column.codes().len(), segment.rows()], [rows.len(); 2]);
    for (code, value) in column.codes().iter().zip(rows.values()) {
        let stored = sample::view(&sample::stored(value)).to_value();
        assert_eq!(sample::stored(&column.value(*code).to_value()), sample::stored(&stored));
        for other in column.codes().iter().filter(|other| column.is_sorted() && *other < code) {
            assert!(column.value(*other).compare(&column.value(*code)).is_le());
        }
    }
    let is_span = matches!(column.values, column::Values::Span { .. });
    let mut values = if is_span { vec![1, column.code_count() - 1] } else { Vec::from_iter(1..column.code_count()) };
    values.retain(|code| !column.codes().contains(code));
    assert_eq!(values, [0; 0], "no row has these codes");
}

fn unpacked(segment: &Segment) -> Segment {
    let (layout, bytes) = segment.pack();
    let read_at = |part: &mut [u8], offset| std::io::Read::read_exact(&mut &bytes[offset as usize..], part);
    layout.unpack(Projection::with_ids(&[FieldId(1)]), read_at).unwrap()
}

#[test]
fn packed_codes_take_as_few_bytes_as_their_greatest() {
    let sizes = [254, 255, 65_534, 65_535].map(|last| {
        let values = Vec::from_iter((0..99).chain([last]).map(Value::Int));
        let segment = segment_of(&values);
        check_segment(&unpacked(&segment), &(0..).zip(values).collect());
        segment.pack().1.len() / 100 - size_of::<DocumentId>()
    });
    assert_eq!(sizes, [1, 2, 2, 4]);
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_column_and_its_copies_have_exactly_the_stored_values((values, changes) in changed_column()) {
        let (segment, mut rows) = (segment_of(&values), BTreeMap::from_iter((0..).zip(values)));
        check_segment(&segment, &rows);
        let mut patch = segment.patch();
        for (nth, value) in changes {
            let document = value.clone().map(|value| written(&[(1, value)].into()));
            patch.change(DocumentId([nth; 16]), document.as_deref().map(Document::trusted));
            rows.remove(&nth);
            rows.extend(value.map(|value| (nth, value)));
        }
        let patched = patch.finish();
        check_segment(&patched, &rows);
        check_segment(&unpacked(&patched), &rows);
    }
}

#[test]
fn a_column_whose_last_value_is_patched_away_is_not_sorted() {
    let segment = segment_of(&[Value::Float(1.5), Value::Null]);
    assert!(segment.column(FieldId(1)).is_sorted());
    let mut patch = segment.patch();
    patch.change(DocumentId([0; 16]), None);
    assert!(!patch.finish().column(FieldId(1)).is_sorted());
}

#[test]
fn a_patch_shares_the_ids_and_the_columns_that_it_does_not_change() {
    let document = |number| written(&[(1, Value::Int(number)), (2, Value::String("same".into()))].into());
    let mut builder = SegmentBuilder::new(IdRange { start: DocumentId::MIN, end: None }, &[FieldId(1), FieldId(2)], 9);
    (0..9).for_each(|nth| assert!(builder.push(DocumentId([nth; 16]), Document::trusted(&document(1)))));
    let segment = builder.finish();
    let mut patch = segment.patch();
    patch.change(DocumentId([4; 16]), Some(Document::trusted(&document(2))));
    let copy = patch.finish();
    assert_eq!([1, 2].map(|id| std::ptr::eq(segment.column(FieldId(id)), copy.column(FieldId(id)))), [false, true]);
    assert!(std::ptr::eq(segment.ids(), copy.ids()));
}

#[test]
fn long_new_values_end_a_patched_segment() {
    let (segment, long) = (segment_of(&vec![Value::Int(1); 9]), Value::String("x".repeat(1 << 20)));
    let (mut patch, document) = (segment.patch(), written(&[(1, long.clone())].into()));
    [1, 2, 4, 6].into_iter().for_each(|nth| patch.change(DocumentId([nth; 16]), Some(Document::trusted(&document))));
    let copy = patch.finish();
    assert_eq!(copy.range().end, Some(DocumentId([4; 16])));
    check_segment(&copy, &(0..).zip([Value::Int(1), long.clone(), long, Value::Int(1)]).collect());
}

#[test]
fn long_values_end_a_segment_before_the_first_that_it_lacks() {
    let segment = segment_of(&vec![Value::String("x".repeat(1 << 20)); 4]);
    assert_eq!((segment.ids().len(), segment.range().end), (2, Some(DocumentId([2; 16]))));
}
