//! A stand-in: the policy under which one evaluation of a live query serves many callers.
//!
//! Invariant: it has no values of a caller. All that it learns of one is noted here, and becomes the [`Basis`] of the
//! result. When it is asked for anything else it gives up, and the result must be discarded.

use super::Policy;
use super::outline::Outlines;
use crate::Input;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{CollectionId, DocumentId};

/// The most answers that a result depends on. Every subscriber has to find and to watch them all.
const ANSWERS_MAX: usize = 100;
/// What the digest of a collection's rules takes, roughly, and an answer with its copy.
const DIGEST_BYTES: usize = 128;
const ANSWER_BYTES: usize = 64;

/// What callers must have in common to share a result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Sharing {
    /// As `Values`, but conditions with `$user.id` become questions where they can, and only the answers must be equal.
    Answers,
    /// The rules that the evaluation reaches, with the values filled in.
    Values,
}

/// What a stand-in has learned of the caller that it began with.
#[derive(Debug)]
pub(crate) struct StandIn {
    pub(super) caller: Arc<Policy>,
    sharing: Sharing,
    notes: Mutex<Notes>,
}

#[derive(Debug, Default)]
struct Notes {
    /// The digest of the rules of each collection that has been reached.
    rules: BTreeMap<CollectionId, Hash>,
    /// Some of those rules have questions.
    asks: bool,
    /// The questions of the running evaluation.
    questions: Questions,
    /// Those of the last one. Their answers are kept, so that a result stays that of its subscribers when the first
    /// caller's answers change.
    earlier: Questions,
    has_given_up: bool,
}

/// A condition of a rule as it is written, and whether it holds for some records.
#[derive(Clone, Debug)]
pub(super) struct Question {
    pub(super) collection: CollectionId,
    pub(super) condition: Arc<Input>,
    pub(super) answers: BTreeMap<DocumentId, bool>,
}

/// Questions by the digest of their collection and condition.
pub(super) type Questions = BTreeMap<Hash, Question>;
type Hash = [u8; 32];

/// All that a result depends on of its caller, besides the roles.
#[derive(Debug)]
pub(crate) struct Basis {
    pub(crate) digest: BasisDigest,
    collections: Vec<CollectionId>,
    pub(super) questions: Questions,
}

/// A result is right for every caller that has the same roles, and the same digest at the result's version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct BasisDigest {
    sharing: Sharing,
    hash: Hash,
}

impl StandIn {
    pub(super) fn new(caller: Arc<Policy>, sharing: Sharing) -> StandIn {
        StandIn { caller, sharing, notes: Mutex::default() }
    }

    /// The caller's rules for reading a collection, on which every later result depends.
    pub(super) fn outlines(&self, collection: CollectionId) -> Outlines {
        let outlines = Outlines::of(&self.caller, collection, self.sharing);
        let mut notes = self.notes();
        notes.asks |= outlines.asks();
        if notes.rules.is_empty() || !mutant("shared-result-skips-a-collection") {
            notes.rules.insert(collection, digest(&outlines));
        }
        outlines
    }

    /// Adds the answers that are known for these records to a question.
    pub(super) fn recall(&self, question: &mut Question, ids: &[DocumentId]) {
        let key = question.key();
        let notes = self.notes();
        for known in notes.earlier.get(&key).into_iter().chain(notes.questions.get(&key)) {
            question.answers.extend(ids.iter().filter_map(|id| Some((*id, *known.answers.get(id)?))));
        }
    }

    /// Whether a result could depend on so many answers.
    pub(super) fn can_note(count: usize) -> bool {
        count <= ANSWERS_MAX
    }

    /// Notes answers before they are used. False if there are now too many.
    pub(super) fn note(&self, question: &Question) -> bool {
        if mutant("shared-result-skips-a-question") && question.condition.field("id").is_none() {
            return true;
        }
        let mut notes = self.notes();
        notes.questions.entry(question.key()).or_insert_with(|| question.clone()).answers.extend(&question.answers);
        StandIn::can_note(count_answers(&notes.questions))
    }

    /// Whether its rules have questions, so that its plans may differ from the caller's own.
    pub(crate) fn asks(&self) -> bool {
        self.notes().asks
    }

    /// Notes that the evaluation needs more of its caller than a basis can tell.
    pub(crate) fn give_up(&self) {
        self.notes().has_given_up = true;
    }

    pub(crate) fn has_given_up(&self) -> bool {
        self.notes().has_given_up
    }

    /// The basis of the evaluation that has just ended; `None` if the stand-in has given up.
    pub(crate) fn conclude(&self) -> Option<Basis> {
        let mut notes = self.notes();
        if notes.has_given_up {
            return None;
        }
        let questions = std::mem::take(&mut notes.questions);
        notes.earlier.clone_from(&questions);
        let digest = BasisDigest::new(self.sharing, &notes.rules, &questions);
        Some(Basis { digest, collections: notes.rules.keys().copied().collect(), questions })
    }

    fn notes(&self) -> MutexGuard<'_, Notes> {
        // Poisoning is harmless: a panic ends the evaluation, and its source with it.
        self.notes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Question {
    fn key(&self) -> Hash {
        digest(&(self.collection, &*self.condition))
    }
}

impl Basis {
    /// Whether it depends on data, and not only on the caller's rights.
    pub(crate) fn has_questions(&self) -> bool {
        !self.questions.is_empty()
    }

    /// The digest that the same collections have under another caller's policy, with that caller's answers.
    pub(super) fn digest_for(&self, policy: &Policy, answered: &Questions) -> BasisDigest {
        let sharing = self.digest.sharing;
        let rules = self.collections.iter().map(|id| (*id, digest(&Outlines::of(policy, *id, sharing))));
        BasisDigest::new(sharing, &rules.collect(), answered)
    }

    /// The memory of the basis and of its stand-in's notes.
    pub(crate) fn bytes(&self) -> usize {
        self.collections.len() * DIGEST_BYTES + count_answers(&self.questions) * ANSWER_BYTES
    }
}

impl BasisDigest {
    fn new(sharing: Sharing, rules: &BTreeMap<CollectionId, Hash>, questions: &Questions) -> BasisDigest {
        let answers = Vec::from_iter(questions.iter().map(|(key, question)| (key, &question.answers)));
        BasisDigest { sharing, hash: digest(&(rules, answers)) }
    }
}

fn count_answers(questions: &Questions) -> usize {
    questions.values().map(|question| question.answers.len()).sum()
}

fn digest(value: &impl serde::Serialize) -> Hash {
    Sha256::digest(postcard::to_vec(value).expect("plain inputs can be serialized")).into()
}
