//! Counts the bytes of a response while it is written: its data and its errors.
//!
//! Invariant: the size is checked before each field and each element of a list, so no kind of field can forget the
//! check, and a response exceeds its limit by at most one value. Errors count before they are kept.

use super::json::{JsonWriter, Null, Written};
use crate::plan::Limits;
use crate::{ApiError, Code, PathItem};
use vivarium_storage::meter::{self, Holding};

/// The output after which the writer charges the meter.
const UNCHECKED_BYTES: usize = 64 << 10;
/// A smaller response grows as any vector does.
const LARGE_BYTES: usize = 4 << 20;
/// The JSON of an error with one location, without its message and its path.
const ERROR_BYTES: usize = 160;
/// An error takes so many times its JSON in memory: as a value, and in the buffers of the response.
const ERROR_COPIES: usize = 4;

/// The limits of one response, and what counts against them beside its data.
pub(crate) struct ResponseSize<'a> {
    limits: &'a Limits,
    is_live: bool,
    /// The JSON of the errors so far.
    message_bytes: usize,
    /// The size of the response when the meter was last charged.
    charged_bytes: usize,
    /// Up to this length of the data, there is nothing to check.
    unchecked_end: usize,
}

impl<'a> ResponseSize<'a> {
    /// The size of an empty response.
    pub(crate) fn new(limits: &'a Limits) -> ResponseSize<'a> {
        let mut size = ResponseSize { limits, is_live: false, message_bytes: 0, charged_bytes: 0, unchecked_end: 0 };
        size.set_unchecked_end();
        size
    }

    /// Applies the limit of a live query's data.
    pub(crate) fn limit_as_live(&mut self) {
        self.is_live = true;
        self.set_unchecked_end();
    }

    fn data_bytes_max(&self) -> usize {
        if self.is_live { self.limits.live_answer_bytes_max } else { self.limits.answer_bytes_max }
    }

    fn bytes_max(&self) -> usize {
        self.limits.answer_bytes_max.max(self.data_bytes_max())
    }

    fn set_unchecked_end(&mut self) {
        let end = (self.charged_bytes + UNCHECKED_BYTES).min(self.bytes_max());
        self.unchecked_end = end.saturating_sub(self.message_bytes).min(self.data_bytes_max());
    }

    /// The error for the limit that a response with so much data exceeds.
    fn excess(&self, data_bytes: usize) -> Option<ApiError> {
        if self.is_live && data_bytes > self.limits.live_answer_bytes_max {
            return Some(larger_than(self.limits.live_answer_bytes_max, "limits.live_answer_bytes_max"));
        }
        if data_bytes + self.message_bytes > self.bytes_max() {
            return Some(larger_than(self.limits.answer_bytes_max, "limits.answer_bytes_max"));
        }
        if ERROR_COPIES * self.message_bytes > self.limits.memory_bytes_max.max(meter::UNCOUNTED_BYTES) {
            let message = "The errors and warnings of the response need more memory than limits.memory_bytes_max \
                           allows: ask for smaller pages.";
            return Some(ApiError::new(Code::QueryTooComplex, message));
        }
        None
    }
}

impl JsonWriter<'_> {
    /// Refuses a response that exceeds a limit, and charges the meter for one that grows.
    #[inline]
    pub(crate) fn check_size(&mut self) -> Written {
        if self.answer.data.len() > self.size.unchecked_end { self.count_size() } else { Ok(()) }
    }

    /// Adds the error of a field.
    pub(super) fn report(&mut self, failure: ApiError) -> Written {
        let extra_bytes: usize = failure.extra.iter().map(|(name, value)| name.len() + value.to_string().len()).sum();
        self.count_message(ERROR_BYTES + failure.message.len() + extra_bytes)?;
        self.answer.failures.push(failure);
        Ok(())
    }

    /// Prepends a segment to the paths of all errors since `from`.
    #[cold]
    pub(super) fn place(&mut self, from: usize, item: &PathItem) -> Written {
        let item_bytes = match item {
            PathItem::Name(name) => name.len() + 3,
            PathItem::Index(at) => at.to_string().len() + 1,
        };
        self.count_message((self.answer.failures.len() - from) * item_bytes)?;
        for failure in &mut self.answer.failures[from..] {
            failure.path.insert(0, item.clone());
        }
        Ok(())
    }

    /// Replaces the whole response by an error. No nullable field stops the null that this returns.
    pub(super) fn refuse(&mut self, refusal: ApiError) -> Null {
        self.refusal.get_or_insert_with(|| Box::new(refusal));
        Null
    }

    fn count_message(&mut self, bytes: usize) -> Written {
        self.size.message_bytes += bytes;
        self.count_size()
    }

    #[cold]
    fn count_size(&mut self) -> Written {
        let data_bytes = self.answer.data.len();
        if let Some(excess) = self.size.excess(data_bytes) {
            return Err(self.refuse(excess));
        }

        let bytes = data_bytes + self.size.message_bytes;
        if bytes > self.size.charged_bytes + UNCHECKED_BYTES {
            meter::charge(bytes - self.size.charged_bytes);
            // The buffer grows by doubling.
            meter::hold_now(Holding::Response, 2 * data_bytes + ERROR_COPIES * self.size.message_bytes);
            self.size.charged_bytes = bytes;
        }
        self.size.set_unchecked_end();

        let bytes_max = self.size.data_bytes_max();
        if data_bytes > LARGE_BYTES.max(bytes_max / 4) && self.answer.data.capacity() < bytes_max {
            // Further doubling could take three times the limit, while it copies. The last value may cross the limit.
            self.answer.data.reserve_exact(bytes_max + bytes_max / 8 - data_bytes);
        }
        Ok(())
    }
}

fn larger_than(limit: usize, setting: &str) -> ApiError {
    let message = format!("The response is larger than {limit} bytes ({setting}): ask for smaller pages.");
    ApiError::new(Code::QueryTooComplex, message).with("limit", limit)
}
