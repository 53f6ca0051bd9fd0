//! Confines a panic to the request or the task that caused it.

use crate::{ApiError, Code};
use std::future::Future;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::task::Poll;

/// Runs a future, and converts a panic to an internal error.
pub(super) async fn catch_panic<T>(mut future: Pin<&mut impl Future<Output = T>>) -> Result<T, ApiError> {
    std::future::poll_fn(move |context| {
        // After a panic the future is dropped, and with it everything that it held.
        match catch_unwind(AssertUnwindSafe(|| future.as_mut().poll(context))) {
            Ok(Poll::Pending) => Poll::Pending,
            Ok(Poll::Ready(value)) => Poll::Ready(Ok(value)),
            Err(payload) => {
                let text = payload.downcast_ref::<String>().map(String::as_str);
                let text = text.or_else(|| payload.downcast_ref::<&str>().copied());
                let message = format!("a panic: {}", text.unwrap_or("without a message"));
                Poll::Ready(Err(ApiError::new(Code::InternalServerError, message)))
            }
        }
    })
    .await
}
