//! The paths to the client of a peer that has left the node. A client that restarts ICE, or gets another port from its NAT, checks new
//! ones. Only the importer can authenticate the checks, so its responses tell which paths are the client's.

use crate::id::Path;
use crate::transport::{MessageType, ice_transaction};
use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// Limit of unanswered checks, and of confirmed paths. The oldest entry makes room.
const ENTRIES_MAX: usize = 16;
/// Silence of the selected path after which an accepted check replaces it. A viewer that receives nothing may send nothing else.
const SILENCE: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(super) struct RelayPaths {
    /// The path on which the client sends its media.
    pub(super) selected: Option<Path>,
    heard_at: Instant,
    checks: VecDeque<([u8; 12], Path)>,
    confirmed: VecDeque<Path>,
}

/// The paths on which the former host sends one datagram of the importer.
#[derive(Debug, Default)]
pub(super) struct Delivery {
    pub(super) to: Vec<Path>,
    /// A path that the datagram confirms for the first time, and the one that is forgotten instead.
    pub(super) confirmed: Option<Path>,
    pub(super) forgotten: Option<Path>,
}

impl RelayPaths {
    pub(super) fn new(now: Instant, selected: Option<Path>) -> Self {
        Self { selected, confirmed: selected.into_iter().collect(), heard_at: now, checks: VecDeque::new() }
    }

    pub(super) fn client_sent(&mut self, now: Instant, path: Path, datagram: &[u8]) {
        match ice_transaction(datagram) {
            Some((MessageType::Request, transaction)) => {
                if self.checks.len() == ENTRIES_MAX {
                    self.checks.pop_front();
                }
                self.checks.push_back((transaction, path));
            }
            None if self.confirmed.contains(&path) => self.selected = Some(path),
            _ => {}
        }

        if self.selected == Some(path) {
            self.heard_at = now;
        }
    }

    pub(super) fn importer_sent(&mut self, now: Instant, datagram: &[u8]) -> Delivery {
        let mut delivery = Delivery { to: Vec::from_iter(self.selected), ..Delivery::default() };
        let Some((kind, transaction)) = ice_transaction(datagram) else { return delivery };
        if kind == MessageType::Request {
            // The importer does not name the path of its check, but ignores responses on the others.
            delivery.to = self.confirmed.clone().into();
        } else if let Some(at) = self.checks.iter().position(|(checked, _)| *checked == transaction)
            && let Some((_, path)) = self.checks.remove(at)
        {
            delivery.to = vec![path];
            if kind == MessageType::Success && !self.confirmed.contains(&path) {
                self.confirmed.push_back(path);
                delivery.confirmed = Some(path);
            }

            if kind == MessageType::Success && now >= self.heard_at + SILENCE {
                self.selected = Some(path);
                self.heard_at = now;
            }

            if self.confirmed.len() > ENTRIES_MAX {
                delivery.forgotten =
                    self.confirmed.remove(usize::from(self.confirmed.front() == self.selected.as_ref()));
            }
        }

        delivery
    }
}
