//! Ranks the sections of the manual for a query, by BM25 over weighted passages.
//!
//! A section has its heading, its page's title, its prose and its code. It also has the labels of the links that lead to
//! it, and the tasks for which the first page recommends it: those are often the words in which a reader asks.

use crate::manual::{HOME, Manual};
use crate::markdown;
use crate::page::{Page, Section};
use crate::terms::{self, Term, Vocabulary};
use std::cmp::Reverse;

/// What one occurrence of a term counts in each kind of passage.
const HEADING: f32 = 5.0;
const TASK: f32 = 5.0;
const PAGE_TITLE: f32 = 2.0;
const LABEL: f32 = 1.0;
const PROSE: f32 = 1.0;
const CODE: f32 = 0.4;

const SECTION: Bm25 = Bm25 { saturation: 2.0, length_cost: 0.6 };
const PAGE: Bm25 = Bm25 { saturation: 4.0, length_cost: 0.75 };
/// A section that matches gains this part of its whole page's score.
const PAGE_SHARE: f32 = 0.5;

/// What a synonym or a corrected word counts, and two words that stand together as they do in the query.
const SUBSTITUTE: f32 = 0.7;
const PAIR: f32 = 0.4;

/// A search may come from anybody who reaches the playground, so its work is bounded.
const QUERY_CHARS_MAX: usize = 300;
const WORDS_MAX: usize = 16;

/// The hits fit one screen, and show several pages.
const HITS_MAX: usize = 8;
const HITS_OF_PAGE_MAX: usize = 2;
const EXCERPT_CHARS_MAX: usize = 200;

/// A section that a search has found.
pub struct Hit<'m> {
    /// The page of the section.
    pub page: &'m Page,
    /// The section.
    pub section: &'m Section,
    /// The sentence or table row that has the most words of the query.
    pub excerpt: String,
}

impl Hit<'_> {
    /// The address of the section.
    pub fn address(&self) -> String {
        self.page.address(&self.section.anchor)
    }

    /// The titles of the page and of the section.
    pub fn title(&self) -> String {
        if self.section.anchor.is_empty() {
            self.page.title().to_owned()
        } else {
            format!("{}: {}", self.page.title(), self.section.title)
        }
    }
}

pub struct Index {
    vocabulary: Vocabulary,
    entries: Vec<Entry>,
    /// The length of each page.
    page_lengths: Vec<usize>,
}

/// The terms of one section.
struct Entry {
    page: usize,
    section: usize,
    passages: Vec<Passage>,
    /// The number of terms in its prose.
    length: usize,
}

struct Passage {
    weight: f32,
    terms: Vec<Term>,
}

/// One term, or two in a row, and how much a match counts.
struct Pattern {
    terms: Vec<Term>,
    weight: f32,
}

/// How well a section matches, and how well its whole page does.
#[derive(Clone, Copy, Default)]
struct Score {
    section: f32,
    page: f32,
}

struct Bm25 {
    /// `k1`: the higher it is, the longer further occurrences keep counting.
    saturation: f32,
    /// `b`: how much less an occurrence counts in a long text.
    length_cost: f32,
}

impl Bm25 {
    /// What a frequency counts, from 0 to 1, in a text that has `length` times the average length.
    fn saturate(&self, frequency: f32, length: f32) -> f32 {
        frequency / (frequency + self.saturation * (1.0 - self.length_cost + self.length_cost * length))
    }
}

impl Index {
    pub fn new(manual: &Manual) -> Index {
        let mut index = Index { vocabulary: Vocabulary::default(), entries: Vec::new(), page_lengths: Vec::new() };
        for (position, page) in manual.pages().iter().enumerate() {
            index.add_sections(position, page);
        }
        for page in manual.pages() {
            index.add_links(manual, page);
        }
        index
    }

    fn add_sections(&mut self, position: usize, page: &Page) {
        let mut page_length = 0;
        for (at, section) in page.sections.iter().enumerate() {
            let body = Body::of(page, section);
            let texts =
                [(PROSE, &*body.prose), (CODE, &body.code), (HEADING, &section.title), (PAGE_TITLE, page.title())];
            let passages = Vec::from(texts.map(|(weight, text)| Passage { weight, terms: self.vocabulary.add(text) }));
            let length = passages[0].terms.len();
            page_length += length;
            self.entries.push(Entry { page: position, section: at, passages, length });
        }
        self.page_lengths.push(page_length);
    }

    /// Gives the words of each link of `page` to the section that it leads to.
    fn add_links(&mut self, manual: &Manual, page: &Page) {
        for link in markdown::links(&page.text) {
            let Some(target) = page.resolve(link.target) else { continue };
            let Some(position) = manual.position(&target.path) else { continue };
            let section = manual.pages()[position].sections.iter().position(|it| it.anchor == target.anchor);
            let found = self.entries.binary_search_by_key(&(position, section), |it| (it.page, Some(it.section)));
            let Ok(entry) = found else { continue };

            let passages = &mut self.entries[entry].passages;
            passages.push(Passage { weight: LABEL, terms: self.vocabulary.add(link.label) });
            if page.name == HOME {
                let row = page.text[..link.span.start].rsplit('\n').next().unwrap_or_default();
                let task = row.split('|').nth(1).unwrap_or_default();
                passages.push(Passage { weight: TASK, terms: self.vocabulary.add(task) });
            }
        }
    }

    pub fn search<'m>(&self, manual: &'m Manual, query: &str) -> Vec<Hit<'m>> {
        let mut words = terms::words(&String::from_iter(query.chars().take(QUERY_CHARS_MAX)));
        words.truncate(WORDS_MAX);
        let patterns = self.patterns(&words);

        let mut scores = vec![Score::default(); self.entries.len()];
        for pattern in &patterns {
            self.add_scores(pattern, &mut scores);
        }
        let mut ranked = Vec::new();
        for (entry, score) in self.entries.iter().zip(scores).filter(|(_, score)| score.section > 0.0) {
            ranked.push((entry, (score.section + PAGE_SHARE * score.page) * prior(manual, entry)));
        }
        ranked.sort_by(|one, other| other.1.total_cmp(&one.1));

        let mut hits: Vec<Hit<'m>> = Vec::new();
        for (entry, _) in ranked {
            let page = &manual.pages()[entry.page];
            if hits.iter().filter(|hit| hit.page.name == page.name).count() < HITS_OF_PAGE_MAX {
                let section = &page.sections[entry.section];
                hits.push(Hit { page, section, excerpt: self.excerpt(&Body::of(page, section).prose, &patterns) });
            }
            if hits.len() == HITS_MAX {
                break;
            }
        }
        hits
    }

    fn patterns(&self, words: &[String]) -> Vec<Pattern> {
        let mut patterns = Vec::new();
        let mut previous = None;
        for word in words {
            let term = self.vocabulary.find(word);
            patterns.extend(term.map(|term| Pattern { terms: vec![term], weight: 1.0 }));
            if let (Some(first), Some(second)) = (previous, term) {
                patterns.push(Pattern { terms: vec![first, second], weight: PAIR });
            }
            previous = term;

            let mut substitutes = self.vocabulary.synonyms(word);
            if term.is_none() && substitutes.is_empty() {
                substitutes = self.vocabulary.corrections(word);
            }
            let weight = SUBSTITUTE / (substitutes.len() as f32).sqrt();
            patterns.extend(substitutes.into_iter().map(|term| Pattern { terms: vec![term], weight }));
        }
        patterns
    }

    fn add_scores(&self, pattern: &Pattern, scores: &mut [Score]) {
        let frequencies = Vec::from_iter(self.entries.iter().map(|entry| entry.frequency(&pattern.terms)));
        let matching = frequencies.iter().filter(|frequency| **frequency > 0.0).count() as f32;
        let rarity = (1.0 + (self.entries.len() as f32 - matching + 0.5) / (matching + 0.5)).ln();

        let mut page_frequencies = vec![0.0_f32; self.page_lengths.len()];
        for (entry, frequency) in self.entries.iter().zip(&frequencies) {
            page_frequencies[entry.page] += frequency;
        }

        let total = self.page_lengths.iter().sum::<usize>().max(1) as f32;
        for ((entry, frequency), score) in self.entries.iter().zip(frequencies).zip(scores) {
            let length = (entry.length * self.entries.len()) as f32 / total;
            let page_length = (self.page_lengths[entry.page] * self.page_lengths.len()) as f32 / total;
            score.section += pattern.weight * rarity * SECTION.saturate(frequency, length);
            score.page += pattern.weight * rarity * PAGE.saturate(page_frequencies[entry.page], page_length);
        }
    }

    fn excerpt(&self, prose: &str, patterns: &[Pattern]) -> String {
        let matches = |sentence: &str| {
            let terms = Vec::from_iter(terms::words(sentence).iter().filter_map(|word| self.vocabulary.find(word)));
            patterns.iter().filter(|pattern| occurrences(&terms, &pattern.terms) > 0).count()
        };
        let best = sentences(prose).into_iter().min_by_key(|sentence| Reverse(matches(sentence))).unwrap_or_default();

        let Some((end, _)) = best.char_indices().nth(EXCERPT_CHARS_MAX) else { return best };
        format!("{} ...", &best[..best[..end].rfind(' ').unwrap_or(end)])
    }
}

impl Entry {
    fn frequency(&self, wanted: &[Term]) -> f32 {
        self.passages.iter().map(|passage| passage.weight * occurrences(&passage.terms, wanted) as f32).sum()
    }
}

fn occurrences(terms: &[Term], wanted: &[Term]) -> usize {
    terms.windows(wanted.len()).filter(|window| *window == wanted).count()
}

/// A guide comes before a reference that matches as well. The first page only repeats the titles of the others.
fn prior(manual: &Manual, entry: &Entry) -> f32 {
    match manual.pages()[entry.page].name.as_str() {
        HOME => 0.3,
        name if name.starts_with("guide/") => 1.15,
        _ => 1.0,
    }
}

/// A section without its heading and the targets of its links.
struct Body {
    prose: String,
    code: String,
}

impl Body {
    fn of(page: &Page, section: &Section) -> Body {
        let mut prose = String::new();
        let mut code = String::new();
        for line in markdown::lines(&page.text[section.span.clone()]).skip(1) {
            if line.is_code {
                code.push_str(line.text);
            } else {
                prose.push_str(line.text);
            }
        }
        Body { prose: markdown::without_links(&prose), code }
    }
}

/// The sentences and the table rows of a text, each on one line.
fn sentences(prose: &str) -> Vec<String> {
    let mut sentences = Vec::new();
    for block in prose.split("\n\n").flat_map(|paragraph| paragraph.split("\n- ")).map(str::trim) {
        if block.starts_with('|') {
            // The first two lines are the head of the table.
            sentences.extend(block.lines().skip(2).map(|row| markdown::cells(row).join(" | ")));
        } else {
            let line = Vec::from_iter(block.trim_start_matches("- ").split_whitespace()).join(" ").replace("**", "");
            sentences.extend(line.split_inclusive(". ").map(|sentence| sentence.trim_end().to_owned()));
        }
    }
    sentences
}
