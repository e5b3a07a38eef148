//! The admission and the role of people who join a meeting without an application.

use crate::ownership::Relation;
use starling_protocol::Realm;

/// The setting `meetings.access`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum AccessMode {
    /// Joining needs an application's token.
    #[default]
    Off,
    /// Everybody joins the meetings of the page by their names.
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
    /// The setting `meetings.private`: only the owner and the co-owners are hosts by their login.
    pub is_private: bool,
    /// Whether the meeting has an owner.
    pub has_owner: bool,
    /// Whether the owner has created the meeting on the start page.
    pub is_reserved: bool,
    /// Whether the meeting has a waiting room, a lock or another rule for guests.
    pub restricts_guests: bool,
    /// Whether the name has a stored meeting or a running room.
    pub is_taken: bool,
    /// The realm of the running room.
    pub realm: Option<Realm>,
}

impl Venue {
    /// Whether the running room is not one of the meeting page. A name from the start page is random, so its rooms always are.
    #[must_use]
    pub fn is_foreign(&self) -> bool {
        !self.is_reserved && Realm::differ(self.realm, Some(Realm::Page))
    }
}

/// The link in a request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ShownLink {
    /// The request has none.
    #[default]
    Missing,
    /// The link is invalid, expired or withdrawn.
    Refused,
    /// A valid link for guests, with the realm of its issuer.
    Guest(Option<Realm>),
    /// A valid link for hosts, with the realm of its issuer.
    Host(Option<Realm>),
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
        /// The realm of the application.
        realm: Realm,
    },
}

/// Reason why an applicant gets no token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryRefusal {
    /// `meetings.access` is off.
    Off,
    /// Only its application lets people into the room.
    ApplicationRoom,
    /// The room or the meeting is of another realm than the applicant.
    OtherRealm,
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

impl AccessMode {
    /// Whether every user who has logged in is a host of all meetings.
    #[must_use]
    pub fn makes_all_users_hosts(self, is_private: bool) -> bool {
        !is_private && self != Self::Login
    }

    /// Whether callers enter meetings with a PIN. A telephone cannot log in.
    #[must_use]
    pub fn admits_callers(self) -> bool {
        matches!(self, Self::Open | Self::Link)
    }
}

impl Applicant {
    /// Checks that login and link suffice for the meeting.
    ///
    /// # Errors
    /// [`EntryRefusal`].
    pub fn admit(self, venue: &Venue) -> Result<(), EntryRefusal> {
        self.check_credentials(venue)?;
        if Realm::differ(venue.realm, self.realm(venue)) { Err(EntryRefusal::OtherRealm) } else { Ok(()) }
    }

    fn check_credentials(self, venue: &Venue) -> Result<(), EntryRefusal> {
        let Self::Browser { login, link } = self else {
            return match venue {
                Venue { is_of_application: true, .. } => Err(EntryRefusal::ApplicationRoom),
                Venue { is_breakout_room: true, .. } => Err(EntryRefusal::BreakoutRoom),
                Venue { has_owner: true, .. } => Err(EntryRefusal::OtherRealm),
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

    /// The realm to which the applicant's token is confined; `None` if it enters every room of the name.
    #[must_use]
    pub fn realm(self, venue: &Venue) -> Option<Realm> {
        match self {
            Self::Visitor { realm, .. } => Some(realm),
            _ if venue.is_reserved => None,
            // An owner has chosen the name, and has its links.
            _ if venue.has_owner || self.is_host_by_login(venue) => Some(Realm::Page),
            Self::Browser { link: ShownLink::Guest(realm) | ShownLink::Host(realm), .. } => realm,
            Self::Browser { .. } => Some(Realm::Page),
        }
    }

    /// Whether the applicant is a user who has typed a free name, and so becomes the owner of a new meeting.
    #[must_use]
    pub fn opens_meeting(self, venue: &Venue) -> bool {
        let has_typed_name = matches!(self, Self::Browser { login: Some(_), link: ShownLink::Missing });
        has_typed_name && venue.is_private && !venue.is_taken && !venue.is_breakout_room
    }

    /// Whether the applicant may have the link of a meeting's whole series, which outlasts other links.
    #[must_use]
    pub fn covers_series(self, venue: &Venue, has_link_of_series: bool) -> bool {
        let is_browser = matches!(self, Self::Browser { .. });
        is_browser && (has_link_of_series || venue.access == AccessMode::Open || self.enters_by_login(venue))
    }

    /// Whether the login alone admits the applicant.
    #[must_use]
    pub fn enters_by_login(self, venue: &Venue) -> bool {
        let has_login = matches!(self, Self::Browser { login: Some(_), .. });
        self.is_host_by_login(venue) || has_login && venue.access != AccessMode::Link && !venue.is_foreign()
    }

    /// Whether the login alone makes the applicant a host.
    #[must_use]
    pub fn is_host_by_login(self, venue: &Venue) -> bool {
        let Self::Browser { login: Some(relation), .. } = self else { return false };
        let are_all_users_hosts = venue.access.makes_all_users_hosts(venue.is_private);
        let is_entitled = relation != Relation::Colleague || are_all_users_hosts || self.opens_meeting(venue);
        is_entitled && !venue.is_foreign()
    }

    /// The highest role that the link, the login and the access mode give.
    ///
    /// # Errors
    /// [`EntryRefusal`].
    pub fn role(self, venue: &Venue) -> Result<RoleDecision, EntryRefusal> {
        self.admit(venue)?;

        let link = match self {
            Self::Visitor { is_host: Some(true), .. } => return Ok(RoleDecision::Host),
            Self::Visitor { is_host: Some(false), .. } => return Ok(RoleDecision::Guest),
            Self::Visitor { is_host: None, .. } => return Ok(role_by_arrival(venue, false)),
            Self::Browser { link, .. } => link,
        };

        if self.is_host_by_login(venue) || matches!(link, ShownLink::Host(_)) {
            return Ok(RoleDecision::Host);
        }
        if venue.access == AccessMode::Link || venue.is_foreign() {
            return Ok(RoleDecision::Guest);
        }

        // The main room has the waiting room, and its hosts decide who goes where.
        let has_link = matches!(link, ShownLink::Guest(_));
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
    if venue.is_private && venue.has_owner {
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
    use super::EntryRefusal::{ApplicationRoom, BreakoutRoom, LinkRefused, LinkRequired, LoginRequired, OtherRealm};
    use super::RoleDecision::{Guest, Host, HostIfFirstOrReturning, HostIfReturning};
    use super::*;

    const COLLEAGUE: Option<Relation> = Some(Relation::Colleague);
    const GUEST_LINK: ShownLink = ShownLink::Guest(None);
    const HOST_LINK: ShownLink = ShownLink::Host(None);
    const JITSI: Realm = Realm::Jitsi(1);

    /// The roles with `open`, `link` and `login`.
    fn roles(login: Option<Relation>, link: ShownLink, venue: Venue) -> [Result<RoleDecision, EntryRefusal>; 3] {
        [Open, Link, Login].map(|access| Applicant::Browser { login, link }.role(&Venue { access, ..venue }))
    }

    fn private() -> Venue {
        Venue { is_private: true, has_owner: true, is_taken: true, ..Venue::default() }
    }

    /// All venues with a running room of this realm, under a name that somebody has typed.
    fn running(realm: Realm) -> Vec<Venue> {
        let venue = |access, flags: u8| Venue {
            access,
            is_private: flags & 1 != 0,
            has_owner: flags & 2 != 0,
            restricts_guests: flags & 4 != 0,
            is_breakout_room: flags & 8 != 0,
            is_taken: true,
            realm: Some(realm),
            ..Venue::default()
        };
        [Open, Link, Login].into_iter().flat_map(|access| (0..16).map(move |flags| venue(access, flags))).collect()
    }

    #[test]
    fn colleague_is_a_guest_of_a_private_meeting() {
        assert_eq!(roles(COLLEAGUE, ShownLink::Missing, private()), [Ok(Guest), Err(LinkRequired), Ok(Guest)]);
        assert_eq!(roles(COLLEAGUE, ShownLink::Refused, private()), [Ok(Guest), Err(LinkRefused), Ok(Guest)]);
        assert_eq!(roles(COLLEAGUE, GUEST_LINK, private()), [Ok(Guest); 3]);
        assert_eq!(roles(COLLEAGUE, HOST_LINK, private()), [Ok(Host); 3]);

        let breakout = Venue { is_breakout_room: true, ..private() };
        let refusals = [Err(BreakoutRoom), Err(LinkRequired), Err(BreakoutRoom)];
        assert_eq!(roles(COLLEAGUE, ShownLink::Missing, breakout), refusals);
    }

    #[test]
    fn a_link_for_one_day_does_not_lead_to_the_series() {
        let covers = |applicant: Applicant, is_of_series| {
            [Open, Link, Login].map(|access| applicant.covers_series(&Venue { access, ..private() }, is_of_series))
        };
        let guest = Applicant::Browser { login: None, link: GUEST_LINK };

        assert_eq!(covers(guest, false), [true, false, false]);
        assert_eq!(covers(guest, true), [true; 3]);
        assert_eq!(covers(Applicant::Browser { login: COLLEAGUE, link: GUEST_LINK }, false), [true, false, true]);
        assert_eq!(covers(Applicant::Visitor { is_host: Some(true), realm: JITSI }, false), [false; 3]);
    }

    #[test]
    fn user_hosts_a_free_name_but_no_taken_one() {
        let free = Venue { is_private: true, ..Venue::default() };
        assert_eq!(roles(COLLEAGUE, ShownLink::Missing, free), [Ok(Host); 3]);

        let first = Ok(HostIfFirstOrReturning);
        let taken = Venue { is_taken: true, ..free };
        assert_eq!(roles(COLLEAGUE, ShownLink::Missing, taken), [first, Err(LinkRequired), first]);
    }

    #[test]
    fn only_a_link_from_outside_opens_a_room_of_another_realm() {
        let page = Some(Realm::Page);
        let links = [ShownLink::Missing, ShownLink::Refused, ShownLink::Guest(page), ShownLink::Host(page)];
        for venue in [Realm::Application, JITSI].into_iter().flat_map(running) {
            let visitor = Applicant::Visitor { is_host: Some(true), realm: Realm::Jitsi(2) };
            assert!(visitor.role(&venue).is_err(), "{venue:?}");

            for login in [None, COLLEAGUE, Some(Relation::CoOwner), Some(Relation::Owner)] {
                for link in links {
                    assert!(Applicant::Browser { login, link }.role(&venue).is_err(), "{login:?} {link:?} {venue:?}");
                }

                let may_enter = !venue.has_owner && (login.is_some() || venue.access != Login);
                let role = Applicant::Browser { login, link: GUEST_LINK }.role(&venue);
                assert_eq!(role.ok(), may_enter.then_some(Guest), "{login:?} {venue:?}");
            }
        }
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
        assert_eq!(roles(None, GUEST_LINK, restricted), [Ok(HostIfReturning), Ok(Guest), Err(LoginRequired)]);

        let foreign = Venue { is_of_application: true, ..plain };
        assert_eq!(roles(COLLEAGUE, HOST_LINK, foreign), [Err(ApplicationRoom); 3]);
    }

    #[test]
    fn visitor_enters_only_the_rooms_of_its_application() {
        let roles = |venue: Venue| {
            [None, Some(false), Some(true)].map(|is_host| Applicant::Visitor { is_host, realm: JITSI }.role(&venue))
        };
        let own = Venue { realm: Some(JITSI), is_private: true, ..Venue::default() };
        assert_eq!(roles(own), [Ok(HostIfFirstOrReturning), Ok(Guest), Ok(Host)]);
        assert_eq!(roles(private()), [Err(OtherRealm); 3]);
        assert_eq!(roles(Venue { realm: Some(Realm::Page), ..own }), [Err(OtherRealm); 3]);
    }
}
