//! Metric and log of failed operations.

use starling_runtime::calls::Unavailable;

/// Counts and logs a failed operation of this node's store; returns the error for the request that needed it.
pub fn failure(operation: &'static str, key: &str, error: &dyn std::error::Error) -> Unavailable {
    log_failure(operation, key, error);
    Unavailable::new(format!("storage operation failed: {operation}; the log of the node has the cause"))
}

/// Counts and logs a failed operation of a store.
pub fn log_failure(operation: &'static str, key: &str, error: &dyn std::error::Error) {
    metrics::counter!("starling_storage_failures_total", "operation" => operation).increment(1);
    tracing::warn!(key, error = %error_chain(error), "storage operation failed: {operation}");
}

/// The text of an error with those of its causes: the first one is often too general.
fn error_chain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut next = error.source();
    while let Some(cause) = next {
        let cause_text = cause.to_string();
        if !text.contains(&cause_text) {
            text = format!("{text}: {cause_text}");
        }
        next = cause.source();
    }

    // The XML of a bucket's errors has line breaks.
    text.replace(['\r', '\n'], " ")
}
