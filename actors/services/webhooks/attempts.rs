//! The requests to receivers that this node has under way or has just finished. A room that moves takes along events whose
//! answers are still out, and its next host asks for them instead of sending them again.

use std::collections::{BTreeSet, VecDeque};

/// Finished requests that are remembered. The next host of a room asks within a second.
const FINISHED_MAX: usize = 4_096;

/// The state of an event's delivery to one URL at one node. The greatest answer of all nodes counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub(crate) enum Progress {
    #[default]
    Unsent,
    UnderWay,
    /// The receiver has accepted or refused it.
    Taken,
}

/// Requests by the event's id and the URL.
#[derive(Debug, Default)]
pub(crate) struct Attempts {
    under_way: BTreeSet<(String, String)>,
    taken: VecDeque<(String, String)>,
}

impl Attempts {
    pub(crate) fn begin(&mut self, id: &str, url: &str) {
        self.under_way.insert((id.to_owned(), url.to_owned()));
    }

    pub(crate) fn finish(&mut self, id: &str, url: &str, is_taken: bool) {
        let request = (id.to_owned(), url.to_owned());
        self.under_way.remove(&request);
        if is_taken {
            self.taken.truncate(FINISHED_MAX - 1);
            self.taken.push_front(request);
        }
    }

    pub(crate) fn progress(&self, id: &str, url: &str) -> Progress {
        let request = (id.to_owned(), url.to_owned());
        if self.taken.contains(&request) {
            Progress::Taken
        } else if self.under_way.contains(&request) {
            Progress::UnderWay
        } else {
            Progress::Unsent
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_request_that_the_receiver_has_taken_is_remembered() {
        let mut attempts = Attempts::default();
        for (is_taken, after) in [(false, Progress::Unsent), (true, Progress::Taken)] {
            attempts.begin("EV_1", "http://a");
            assert_eq!(attempts.progress("EV_1", "http://a"), Progress::UnderWay);
            attempts.finish("EV_1", "http://a", is_taken);
            assert_eq!(attempts.progress("EV_1", "http://a"), after);
        }
        assert_eq!(attempts.progress("EV_1", "http://b"), Progress::Unsent);

        (0..FINISHED_MAX).for_each(|number| attempts.finish(&number.to_string(), "http://a", true));
        assert_eq!(attempts.progress("EV_1", "http://a"), Progress::Unsent);
    }
}
