//! The bytes of a log, and how torn writes differ from damage.

use super::*;
use crate::DecodeError;
use crate::Plain;
use crate::frame::{self, Frame, FrameHeader};
use crate::recovery_point::{locate, missing_commit_warning};
use vivarium_consensus::LoggedCommit;
use vivarium_storage::Version;
use vivarium_storage::engine::Position;

fn frame(number: u8) -> Frame {
    let commit = LoggedCommit::parse(&[1, 1, number, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0]).unwrap();
    let end = Position { index: number.into(), term: 7, version: commit.version() };
    Frame {
        header: FrameHeader { after: end.index - 1, end, through: Version(9), has_more: true },
        body: frame::pack(&[commit]),
    }
}

#[test]
fn the_header_layout_is_stable() {
    let bytes = Frame { body: b"123456789".to_vec(), ..frame(3) }.encode();
    assert_eq!(bytes[..56], [9, 2, 3, 7, 3, 9, 1].map(u64::to_le_bytes).concat());
    assert_eq!(bytes[56..60], 0xe306_9283_u32.to_le_bytes());
    assert_eq!(bytes[64..], *b"123456789");
}

#[test]
fn only_the_last_frame_may_be_torn() {
    let dir = tempfile::tempdir().unwrap();
    let path = Generation::next(dir.path()).unwrap().log();
    let manifest = Frame { header: FrameHeader::default(), body: serde_json::to_vec(&Manifest::default()).unwrap() };
    let head = [&log_reader::MAGIC[..], &manifest.encode()].concat();
    let whole = [head.clone(), frame(1).encode(), frame(2).encode()].concat();
    let last = whole.len() - frame(2).encode().len();
    let versions = |bytes: &[u8], until| -> std::result::Result<Vec<u64>, DecodeError> {
        std::fs::write(&path, bytes).unwrap();
        let mut log = LogReader::open(&path)?;
        Commits::new(&mut log, &Plain, Version(until)).map(|commit| Ok(commit?.version().0)).collect()
    };
    assert_eq!(versions(&whole, 9).unwrap(), [1, 2]);
    assert_eq!(versions(&whole, 1).unwrap(), [1]);
    assert!(versions(&[head, frame(2).encode()].concat(), 9).is_err(), "a frame is missing");
    assert_eq!(versions(&[&whole[..], &[0; 4096]].concat(), 9).unwrap(), [1, 2]);
    for at in 0..whole.len() {
        let mut flipped = whole.clone();
        flipped[at] ^= 1;
        assert_eq!(versions(&flipped, 9).ok(), (at >= last).then(|| vec![1]), "byte {at}");
    }
    for length in last..whole.len() {
        assert_eq!(versions(&whole[..length], 9).unwrap(), [1]);
    }

    let mut log = LogReader::open(&path).unwrap();
    log.skip_to(Version(u64::MAX)).unwrap();
    LogWriter::resume(&path, log).unwrap().append(frame(2), &Plain).unwrap();
    assert_eq!(std::fs::read(&path).unwrap(), whole);
}

#[test]
fn a_clock_that_was_ahead_hides_no_gap() {
    let dir = tempfile::tempdir().unwrap();
    let at = |version| Position { index: version, term: 7, version: Version(version) };
    let first = Generation::next(dir.path()).unwrap();
    let mut log = LogWriter::create(&first.log(), Manifest::default(), at(0)).unwrap();
    log.append(Frame { header: FrameHeader { has_more: false, ..frame(1).header }, ..frame(1) }, &Plain).unwrap();
    std::fs::write(first.snapshot(), "").unwrap();
    assert_eq!(locate(dir.path(), Some(Version(3))).unwrap(), first, "only the clock tells");
    let mut read = LogReader::open(&first.log()).unwrap();
    read.skip_to(Version(3)).unwrap();
    assert!(missing_commit_warning(&first, &read, Version(3)).is_some());
    assert!(missing_commit_warning(&first, &read, Version(1)).is_none());

    // The first log claims every commit up to 9, and lacks the one of version 5.
    let second = Generation::next(dir.path()).unwrap();
    LogWriter::create(&second.log(), Manifest::default(), at(5)).unwrap();
    assert_eq!(locate(dir.path(), Some(Version(1))).unwrap(), first);
    assert!(locate(dir.path(), Some(Version(3))).unwrap_err().message.contains("a gap between"));
    assert_eq!(locate(dir.path(), None).unwrap(), second);
}
