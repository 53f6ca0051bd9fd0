//! Waits for the first of two futures, polling them in a fixed order as simulation requires.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::Poll;

/// The output of the future that is ready first; that of `preferred` if both are.
pub(super) fn race<T>(
    mut preferred: Pin<&mut impl Future<Output = T>>,
    mut other: Pin<&mut impl Future<Output = T>>,
) -> impl Future<Output = T> {
    poll_fn(move |context| match preferred.as_mut().poll(context) {
        Poll::Pending => other.as_mut().poll(context),
        ready => ready,
    })
}
