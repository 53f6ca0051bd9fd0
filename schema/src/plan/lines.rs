//! Lines and columns of a document's text, as clients count them: columns in UTF-16 units, as JavaScript and editors do.

/// The line starts of a text, and the extra bytes of its multi-byte characters.
#[derive(Debug)]
pub struct Lines {
    /// The first byte of each line.
    starts: Vec<usize>,
    /// After each multi-byte character, the cumulative excess of bytes over UTF-16 units.
    surplus: Vec<(usize, usize)>,
}

impl Lines {
    /// Only line feeds and carriage returns end a line (2.1.3 of the specification); CRLF counts as one.
    pub fn of(text: &str) -> Lines {
        let (mut starts, mut surplus) = (vec![0], Vec::new());
        let bytes = text.as_bytes();
        for (at, byte) in bytes.iter().enumerate() {
            if *byte == b'\n' || (*byte == b'\r' && bytes.get(at + 1) != Some(&b'\n')) {
                starts.push(at + 1);
            }
        }
        let mut all = 0;
        for (at, character) in text.char_indices().filter(|(_, character)| !character.is_ascii()) {
            all += character.len_utf8() - character.len_utf16();
            surplus.push((at + character.len_utf8(), all));
        }
        Lines { starts, surplus }
    }

    /// The line and the column of a byte, both from 1.
    pub fn place(&self, offset: usize) -> (u32, u32) {
        let line = self.starts.partition_point(|start| *start <= offset);
        let start = self.starts[line - 1];
        let column = (offset - self.surplus_at(offset)) - (start - self.surplus_at(start)) + 1;
        let number = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
        (number(line), number(column))
    }

    fn surplus_at(&self, offset: usize) -> usize {
        let behind = self.surplus.partition_point(|(end, _)| *end <= offset);
        behind.checked_sub(1).map_or(0, |last| self.surplus[last].1)
    }
}
