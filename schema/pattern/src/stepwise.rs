//! A search that reports its work as it goes, so that its caller can end it. The `regex` crate's cannot be interrupted.
//!
//! Invariant: it finds a match in the same texts as that crate.

use regex_automata::hybrid::dfa::DFA;
use regex_automata::nfa::thompson::{NFA, State, WhichCaptures};
use regex_automata::util::primitives::StateID;
use regex_automata::util::syntax;
use regex_automata::{Input, MatchKind};

/// The bytes of a text between two reports.
const BYTES_AT_ONCE: usize = 64;
/// The states that one search caches.
const CACHE_BYTES: usize = 1 << 20;

/// The automata of one pattern.
#[derive(Debug)]
pub(crate) struct Stepwise(DFA);

impl Stepwise {
    /// For a pattern that the `regex` crate has compiled.
    pub(crate) fn new(pattern: &str, syntax: syntax::Config) -> Stepwise {
        let mut compiler = NFA::compiler();
        compiler.syntax(syntax).configure(NFA::config().which_captures(WhichCaptures::None));
        let nfa = compiler.build(pattern).expect("the pattern has been compiled before");
        let config = DFA::config()
            .match_kind(MatchKind::All)
            .unicode_word_boundary(true)
            .cache_capacity(CACHE_BYTES)
            .skip_cache_capacity_check(true);
        Stepwise(DFA::builder().configure(config).build_from_nfa(nfa).expect("this configuration suits any pattern"))
    }

    /// Whether the text contains a match. `report` gets the bytes that are about to be searched.
    pub(crate) fn is_match(&self, text: &str, report: &mut dyn FnMut(usize)) -> bool {
        self.by_dfa(text, report).unwrap_or_else(|| by_nfa(self.0.get_nfa(), text, report))
    }

    /// `None` if the pattern has a word boundary, and the text more than ASCII.
    fn by_dfa(&self, text: &str, report: &mut dyn FnMut(usize)) -> Option<bool> {
        let mut cache = self.0.create_cache();
        let mut state = self.0.start_state_forward(&mut cache, &Input::new(text)).ok()?;
        for (at, byte) in text.bytes().enumerate() {
            if at.is_multiple_of(BYTES_AT_ONCE) {
                report(BYTES_AT_ONCE);
            }
            state = self.0.next_state(&mut cache, state, byte).ok()?;
            // A match shows one byte after its end. An empty one may lie within a character, where it does not count.
            if state.is_match() && text.is_char_boundary(at) {
                return Some(true);
            }
            if state.is_dead() || state.is_quit() {
                return state.is_dead().then_some(false);
            }
        }
        Some(self.0.next_eoi_state(&mut cache, state).ok()?.is_match())
    }
}

/// Follows all paths through the automaton at once.
fn by_nfa(nfa: &NFA, text: &str, report: &mut dyn FnMut(usize)) -> bool {
    let mut visited_at = vec![usize::MAX; nfa.states().len()];
    let mut current: Vec<StateID> = vec![nfa.start_unanchored()];
    let mut following = Vec::new();
    for at in 0..=text.len() {
        if at.is_multiple_of(BYTES_AT_ONCE) {
            report(BYTES_AT_ONCE);
        }
        let byte = text.as_bytes().get(at).copied();
        while let Some(id) = current.pop() {
            if std::mem::replace(&mut visited_at[id.as_usize()], at) == at {
                continue;
            }
            match nfa.state(id) {
                State::ByteRange { trans } => {
                    following.extend(byte.filter(|byte| trans.matches_byte(*byte)).map(|_| trans.next))
                }
                State::Sparse(all) => following.extend(byte.and_then(|byte| all.matches_byte(byte))),
                State::Dense(all) => following.extend(byte.and_then(|byte| all.matches_byte(byte))),
                State::Look { look, next } => {
                    current.extend(nfa.look_matcher().matches(*look, text.as_bytes(), at).then_some(*next))
                }
                State::Union { alternates } => current.extend_from_slice(alternates),
                State::BinaryUnion { alt1, alt2 } => current.extend([*alt1, *alt2]),
                State::Capture { next, .. } => current.push(*next),
                State::Match { .. } if text.is_char_boundary(at) => return true,
                State::Match { .. } | State::Fail => {}
            }
        }
        std::mem::swap(&mut current, &mut following);
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_automata_agree_with_the_regex_crate() {
        let patterns =
            ["", "^$", "a$", "^b", r"\bé+\b", r"\Bb", r"(?-u:\B)", "(a|é)*b{2}", "(?i)É.", r"(?m)^a\w*$", "[^a]{3}"];
        let alphabet = ["", "a", "b", "é", " ", "\n"];
        for pattern in patterns {
            let regex = regex::Regex::new(pattern).unwrap();
            let stepwise = Stepwise::new(pattern, syntax::Config::new());
            for number in 0..alphabet.len().pow(4) {
                let text =
                    String::from_iter((0..4).map(|at| alphabet[number / alphabet.len().pow(at) % alphabet.len()]));
                let found = [stepwise.is_match(&text, &mut drop), by_nfa(stepwise.0.get_nfa(), &text, &mut drop)];
                assert_eq!(found, [regex.is_match(&text); 2], "{pattern} in {text:?}");
            }
        }
    }
}
