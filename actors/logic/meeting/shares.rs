//! Limits that all participants share. Guests have only a part of each, so that one guest cannot use it up for the others, nor all
//! guests for the hosts.

use crate::request::MeetingError;

/// A limit of the meeting, with the parts for guests.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SharedLimit {
    /// The limited thing, with its unit.
    pub what: &'static str,
    pub max: usize,
    /// The part that one guest may use.
    pub of_guest: usize,
    /// The total up to which guests may add. A guest can return as a new person, so the rest is kept for the hosts.
    pub of_guests: usize,
}

impl SharedLimit {
    /// A quarter for one guest and three quarters for all, as for chat files.
    pub(crate) const fn in_quarters(what: &'static str, max: usize) -> Self {
        Self { what, max, of_guest: max / 4, of_guests: max / 4 * 3 }
    }

    /// Checks an addition. Both the meeting's `total` and the participant's `own` amount include it.
    pub(crate) fn check(self, is_host: bool, total: usize, own: impl FnOnce() -> usize) -> Result<(), MeetingError> {
        let Self { what, max, of_guest, of_guests } = self;
        if total > max {
            return Err(MeetingError::TooLarge { what, max });
        }
        if is_host {
            return Ok(());
        }

        if total > of_guest && own() > of_guest {
            return Err(MeetingError::GuestShare { what, max: of_guest });
        }
        if total > of_guests {
            return Err(MeetingError::HostReserve { what, max: of_guests });
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
