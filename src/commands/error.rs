//! The error with which a command ends.

pub(crate) type AnyError = Box<dyn std::error::Error + Send + Sync>;
