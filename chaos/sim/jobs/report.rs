//! The statistics of jobs.

/// Events of the jobs in a history.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct JobReport {
    /// Jobs that were created.
    pub created: u64,
    /// Jobs that their owner finished.
    pub finished: u64,
    /// Starts after the loss of an owner.
    pub takeovers: u64,
    /// Jobs that a draining node handed over.
    pub handed_over: u64,
    /// Owners that stopped because they were replaced.
    pub replaced: u64,
    /// Claims that an owner repeated.
    pub renewed: u64,
    /// Longest time for which two connected nodes ran one job, milliseconds.
    pub two_owners_ms: u64,
    /// Longest time from healed membership until each job had one owner, beyond the service's own wait, milliseconds.
    pub settled_ms: u64,
}

impl JobReport {
    pub(crate) fn add(&mut self, other: Self) {
        self.created += other.created;
        self.finished += other.finished;
        self.takeovers += other.takeovers;
        self.handed_over += other.handed_over;
        self.replaced += other.replaced;
        self.renewed += other.renewed;
        self.two_owners_ms = self.two_owners_ms.max(other.two_owners_ms);
        self.settled_ms = self.settled_ms.max(other.settled_ms);
    }
}

impl std::fmt::Display for JobReport {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { created, finished, takeovers, handed_over, replaced, renewed, two_owners_ms, settled_ms } = self;
        writeln!(formatter, "{created} jobs, {finished} finished, {takeovers} taken over, {handed_over} handed over")?;
        writeln!(formatter, "{replaced} owners replaced, {renewed} claims renewed")?;
        write!(formatter, "two owners for at most {two_owners_ms} ms; one owner at most {settled_ms} ms after healing")
    }
}
