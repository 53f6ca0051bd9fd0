//! A histogram that a lower layer keeps, and that is copied at each scrape.

use prometheus_client::encoding::{EncodeMetric, MetricEncoder, NoLabelSet};
use prometheus_client::metrics::{MetricType, TypedMetric};
use std::sync::{Arc, Mutex, PoisonError};

/// The latest copy. Clones share it.
#[derive(Clone, Debug, Default)]
pub(super) struct SampledHistogram(Arc<Mutex<Sample>>);

#[derive(Debug, Default)]
struct Sample {
    sum: f64,
    buckets: Vec<(f64, u64)>,
}

impl SampledHistogram {
    /// Takes the sum of all values, and the upper bound and the count of each bucket.
    pub fn set(&self, sum: f64, buckets: Vec<(f64, u64)>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Sample { sum, buckets };
    }
}

impl TypedMetric for SampledHistogram {
    const TYPE: MetricType = MetricType::Histogram;
}

impl EncodeMetric for SampledHistogram {
    fn encode(&self, mut encoder: MetricEncoder) -> std::fmt::Result {
        let sample = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let count = sample.buckets.iter().map(|(_, count)| count).sum();
        encoder.encode_histogram::<NoLabelSet>(sample.sum, count, &sample.buckets, None)
    }

    fn metric_type(&self) -> MetricType {
        Self::TYPE
    }
}
