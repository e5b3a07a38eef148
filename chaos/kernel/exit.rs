//! The end of a process.

/// The way in which a process has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Exit {
    /// Its main function has returned.
    Returned(Result<(), String>),
    /// Its main function has panicked.
    Panicked,
    /// [`Process::kill`](crate::Process::kill).
    Killed,
}
