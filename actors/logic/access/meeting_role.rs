//! The admission and the role of people who join a meeting without an application.

use crate::ownership::Relation;

/// The setting `meetings.access`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum AccessMode {
    /// Joining needs an application's token.
    #[default]
    Off,
    /// Any room is open to everybody.
    Open,
    /// Guests need a link.
    Link,
    /// Everybody logs in.
    Login,
}

/// The room that somebody wants to join, and its stored meeting.
#[derive(Clone, Copy, Debug, Default)]
pub struct Venue {
    /// The cluster's mode.
    pub access: AccessMode,
    /// Whether an integration has created the room.
    pub is_of_application: bool,
    /// Whether the name is that of a breakout room.
    pub is_breakout_room: bool,
    /// Whether only the owner and the co-owners are hosts by their login.
    pub is_private: bool,
    /// Whether the meeting has an owner.
    pub has_owner: bool,
    /// Whether the owner has created the meeting on the start page.
    pub is_reserved: bool,
    /// Whether the meeting has a waiting room, a lock or another rule for guests.
    pub restricts_guests: bool,
}

/// The link in a request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ShownLink {
    /// The request has none.
    #[default]
    Missing,
    /// The link is invalid, expired or withdrawn.
    Refused,
    /// A valid link for guests.
    Guest,
    /// A valid link for hosts.
    Host,
}

/// A person who requests a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Applicant {
    /// A browser on the meeting page.
    Browser {
        /// The relation of its user to the meeting; `None` without a login.
        login: Option<Relation>,
        /// Its link.
        link: ShownLink,
    },
    /// The holder of a valid token of Jitsi.
    Visitor {
        /// `None` if the application assigns no roles.
        is_host: Option<bool>,
    },
}

/// Reason why an applicant gets no token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryRefusal {
    /// `meetings.access` is off.
    Off,
    /// Only its application lets people into the room.
    ApplicationRoom,
    /// People enter breakout rooms through the main room.
    BreakoutRoom,
    /// The applicant has not logged in.
    LoginRequired,
    /// The applicant has no link.
    LinkRequired,
    /// The applicant's link is [`ShownLink::Refused`].
    LinkRefused,
}

/// The role of an applicant. Some depend on the running room, which is asked only then.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RoleDecision {
    /// A guest.
    Guest,
    /// A host.
    Host,
    /// A host if the browser is a host of the running meeting already, and otherwise a guest.
    HostIfReturning,
    /// The same, but also a host if the meeting has not begun.
    HostIfFirstOrReturning,
}

impl Applicant {
    /// Checks that login and link suffice for the meeting.
    ///
    /// # Errors
    /// [`EntryRefusal`].
    pub fn admit(self, venue: &Venue) -> Result<(), EntryRefusal> {
        let Self::Browser { login, link } = self else {
            return match venue {
                Venue { is_of_application: true, .. } => Err(EntryRefusal::ApplicationRoom),
                Venue { is_breakout_room: true, .. } => Err(EntryRefusal::BreakoutRoom),
                _ => Ok(()),
            };
        };

        match (venue.access, link) {
            (AccessMode::Off, _) => Err(EntryRefusal::Off),
            _ if venue.is_of_application => Err(EntryRefusal::ApplicationRoom),
            // These users need no link, so an old one must not keep them out.
            _ if self.enters_by_login(venue) => Ok(()),
            (AccessMode::Login, _) if login.is_none() => Err(EntryRefusal::LoginRequired),
            (AccessMode::Link, ShownLink::Missing) => Err(EntryRefusal::LinkRequired),
            (_, ShownLink::Refused) => Err(EntryRefusal::LinkRefused),
            _ => Ok(()),
        }
    }

    /// Whether the login alone admits the applicant.
    #[must_use]
    pub fn enters_by_login(self, venue: &Venue) -> bool {
        match self {
            Self::Browser { login: Some(Relation::Colleague), .. } => {
                !venue.is_private || venue.access != AccessMode::Link
            }
            Self::Browser { login, .. } => login.is_some(),
            Self::Visitor { .. } => false,
        }
    }

    /// The highest role that the link, the login and the access mode give.
    ///
    /// # Errors
    /// [`EntryRefusal`].
    pub fn role(self, venue: &Venue) -> Result<RoleDecision, EntryRefusal> {
        self.admit(venue)?;

        let (login, link) = match self {
            Self::Visitor { is_host: Some(true) } => return Ok(RoleDecision::Host),
            Self::Visitor { is_host: Some(false) } => return Ok(RoleDecision::Guest),
            Self::Visitor { is_host: None } => return Ok(role_by_arrival(venue, false)),
            Self::Browser { login, link } => (login, link),
        };

        let is_host_by_login = match login {
            Some(Relation::Owner | Relation::CoOwner) => true,
            Some(Relation::Colleague) => !venue.is_private && venue.access != AccessMode::Login,
            None => false,
        };
        if is_host_by_login || link == ShownLink::Host {
            return Ok(RoleDecision::Host);
        }
        if venue.access == AccessMode::Link {
            return Ok(RoleDecision::Guest);
        }

        // The main room has the waiting room, and its hosts decide who goes where.
        let has_link = link == ShownLink::Guest;
        if venue.is_breakout_room && !has_link {
            return Err(EntryRefusal::BreakoutRoom);
        }
        Ok(role_by_arrival(venue, has_link))
    }
}

/// The role where the first participant is the host.
fn role_by_arrival(venue: &Venue, has_link: bool) -> RoleDecision {
    // Otherwise a guest who comes early would be the host, and pass the waiting room.
    let has_own_host = venue.is_reserved || venue.restricts_guests && (venue.has_owner || has_link);
    if venue.is_private {
        RoleDecision::Guest
    } else if has_own_host {
        RoleDecision::HostIfReturning
    } else {
        RoleDecision::HostIfFirstOrReturning
    }
}

#[cfg(test)]
mod tests {
    use super::AccessMode::{Link, Login, Open};
    use super::EntryRefusal::{ApplicationRoom, BreakoutRoom, LinkRefused, LinkRequired, LoginRequired};
    use super::RoleDecision::{Guest, Host, HostIfFirstOrReturning, HostIfReturning};
    use super::*;

    const COLLEAGUE: Option<Relation> = Some(Relation::Colleague);

    /// The roles with `open`, `link` and `login`.
    fn roles(login: Option<Relation>, link: ShownLink, venue: Venue) -> [Result<RoleDecision, EntryRefusal>; 3] {
        [Open, Link, Login].map(|access| Applicant::Browser { login, link }.role(&Venue { access, ..venue }))
    }

    fn private() -> Venue {
        Venue { is_private: true, has_owner: true, ..Venue::default() }
    }

    #[test]
    fn colleague_is_a_guest_of_a_private_meeting() {
        assert_eq!(roles(COLLEAGUE, ShownLink::Missing, private()), [Ok(Guest), Err(LinkRequired), Ok(Guest)]);
        assert_eq!(roles(COLLEAGUE, ShownLink::Refused, private()), [Ok(Guest), Err(LinkRefused), Ok(Guest)]);
        assert_eq!(roles(COLLEAGUE, ShownLink::Guest, private()), [Ok(Guest); 3]);
        assert_eq!(roles(COLLEAGUE, ShownLink::Host, private()), [Ok(Host); 3]);

        let breakout = Venue { is_breakout_room: true, ..private() };
        let refusals = [Err(BreakoutRoom), Err(LinkRequired), Err(BreakoutRoom)];
        assert_eq!(roles(COLLEAGUE, ShownLink::Missing, breakout), refusals);
    }

    #[test]
    fn owners_are_hosts_also_with_a_withdrawn_link() {
        for relation in [Relation::Owner, Relation::CoOwner] {
            assert_eq!(roles(Some(relation), ShownLink::Refused, private()), [Ok(Host); 3]);
        }
    }

    #[test]
    fn access_mode_decides_for_a_meeting_that_is_not_private() {
        let plain = Venue::default();
        let first = Ok(HostIfFirstOrReturning);
        assert_eq!(roles(COLLEAGUE, ShownLink::Refused, plain), [Ok(Host), Ok(Host), first]);
        assert_eq!(roles(None, ShownLink::Missing, plain), [first, Err(LinkRequired), Err(LoginRequired)]);
        assert_eq!(roles(None, ShownLink::Refused, plain), [Err(LinkRefused), Err(LinkRefused), Err(LoginRequired)]);

        let restricted = Venue { restricts_guests: true, ..plain };
        assert_eq!(roles(None, ShownLink::Guest, restricted), [Ok(HostIfReturning), Ok(Guest), Err(LoginRequired)]);

        let foreign = Venue { is_of_application: true, ..plain };
        assert_eq!(roles(COLLEAGUE, ShownLink::Host, foreign), [Err(ApplicationRoom); 3]);
    }

    #[test]
    fn visitor_without_a_role_is_a_guest_of_a_private_meeting() {
        let roles =
            |venue: Venue| [None, Some(false), Some(true)].map(|is_host| Applicant::Visitor { is_host }.role(&venue));
        assert_eq!(roles(private()), [Ok(Guest), Ok(Guest), Ok(Host)]);
        assert_eq!(roles(Venue::default()), [Ok(HostIfFirstOrReturning), Ok(Guest), Ok(Host)]);
    }
}
