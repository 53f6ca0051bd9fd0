//! The binary format of `COPY`: a header, rows of fields with their lengths, and a trailer. Numbers are big-endian.

use super::copy_format::bad;
use crate::port::message::ROW_BYTES_MAX;
use vivarium_sql_engine::{Column, Error, Result, SqlState, Value};

/// The signature, no flags, and no extension.
pub(super) const HEADER: &[u8] = b"PGCOPY\n\xff\r\n\0\0\0\0\0\0\0\0\0";
const SIGNATURE_BYTES: usize = 11;
/// In place of a row's number of fields.
pub(super) const TRAILER: [u8; 2] = [0xff; 2];
/// In place of a field's length.
const NULL: [u8; 4] = [0xff; 4];

/// Takes the header off `data`.
pub(super) fn read_header(data: &mut &[u8]) -> Result<()> {
    *data = data.strip_prefix(&HEADER[..SIGNATURE_BYTES]).ok_or_else(|| bad("COPY file signature not recognized"))?;
    // A reader may ignore the lower half of the flags.
    if !matches!(take(data, 4)?, [0, 0, ..]) {
        return Err(bad("unrecognized critical flags in COPY file header"));
    }
    field(data)?.map(drop).ok_or_else(|| bad("invalid COPY file header (wrong length)"))
}

/// Takes the next row off `data`; `None` at the end.
pub(super) fn read_row<'d>(data: &mut &'d [u8], width: usize) -> Result<Option<Vec<Option<&'d [u8]>>>> {
    if data.is_empty() || *data == TRAILER {
        return Ok(None);
    }
    let count = take(data, 2)?;
    if count == TRAILER {
        return Err(bad("received copy data after EOF marker"));
    }
    if number(count) != width {
        return Err(bad(format!("row field count is {}, expected {width}", number(count))));
    }
    (0..width).map(|_| field(data)).collect::<Result<_>>().map(Some)
}

/// Appends one row.
pub(super) fn write_row(row: &[Value], columns: &[Column], out: &mut Vec<u8>) -> Result<()> {
    let too_long =
        || Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, format!("a row is longer than {ROW_BYTES_MAX} bytes"));
    out.extend(u16::try_from(row.len()).map_err(|_| too_long())?.to_be_bytes());
    for (value, column) in row.iter().zip(columns) {
        out.extend(NULL);
        if !value.is_null() {
            let start = out.len();
            value.to_binary(column.ty, out)?;
            let length = u32::try_from(out.len() - start).ok().filter(|_| out.len() <= ROW_BYTES_MAX);
            out[start - NULL.len()..start].copy_from_slice(&length.ok_or_else(too_long)?.to_be_bytes());
        }
    }
    Ok(())
}

fn field<'d>(data: &mut &'d [u8]) -> Result<Option<&'d [u8]>> {
    let length = take(data, NULL.len())?;
    (length != NULL).then(|| take(data, number(length))).transpose()
}

fn take<'d>(data: &mut &'d [u8], bytes: usize) -> Result<&'d [u8]> {
    data.split_off(..bytes).ok_or_else(|| bad("unexpected EOF in COPY data"))
}

fn number(bytes: &[u8]) -> usize {
    bytes.iter().fold(0, |number, byte| (number << 8) | usize::from(*byte))
}
