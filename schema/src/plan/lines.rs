//! Lines and columns of a document's text, as clients count them: columns in UTF-16 units, as JavaScript and editors do.

/// The line starts of a text, and the extra bytes of its multi-byte characters.
#[derive(Debug)]
pub(crate) struct Lines {
    /// The first byte of each line.
    starts: Vec<usize>,
    /// After each multi-byte character, the cumulative excess of bytes over UTF-16 units.
    surplus: Vec<(usize, usize)>,
}

impl Lines {
    /// Only line feeds and carriage returns end a line (2.1.3 of the specification); CRLF counts as one.
    pub(crate) fn of(text: &str) -> Lines {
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
    pub(crate) fn place(&self, offset: usize) -> (u32, u32) {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_count_what_javascript_counts() {
        let text = "a \"ü😀\" b\r\nc\rd\u{2028}e\nf";
        let lines = Lines::of(text);
        let place = |word: &str| lines.place(text.find(word).unwrap_or_else(|| panic!("{word} is there")));
        assert_eq!(place("a"), (1, 1));
        assert_eq!(place("b"), (1, 9), "an umlaut is one unit, an emoji two");
        assert_eq!(place("c"), (2, 1), "a carriage return with its line feed is one end");
        assert_eq!(place("d"), (3, 1));
        assert_eq!(place("e"), (3, 3), "a line separator ends no line");
        assert_eq!(place("f"), (4, 1));
    }
}
