//! The users whose host links and links to recordings are valid for a meeting. Such a link signs its author, and ends with the
//! author's rights.

use crate::ownership::Alias;
use starling_protocol::token::Claims;
use std::collections::BTreeSet;

/// The users who may have rights in one meeting.
#[derive(Clone, Debug, Default)]
pub struct Candidates {
    /// The users in `meetings.users`.
    pub configured: BTreeSet<Alias>,
    /// Whether every user is a host of all meetings.
    pub are_all_users_hosts: bool,
    /// The meeting's owner and co-owners.
    pub holders: BTreeSet<Alias>,
    /// Holders who are no longer in `meetings.users`.
    pub removed: BTreeSet<Alias>,
}

impl Candidates {
    /// The users who are hosts of the meeting by their login.
    pub fn entitled(self, is_offboarded: impl Fn(Alias) -> bool) -> BTreeSet<Alias> {
        let mut entitled = self.holders;
        if self.are_all_users_hosts {
            entitled.extend(self.configured);
        }
        entitled.retain(|user| !self.removed.contains(user) && !is_offboarded(*user));
        entitled
    }
}

/// The author with whose rights the holder's role ends. A guest needs none, and the role of a co-host is kept by the room.
#[must_use]
pub fn required_author(claims: &Claims) -> Option<Alias> {
    let is_host = claims.video.room_admin && !claims.video.cohost;
    if is_host { claims.link_author.map(Alias::from) } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn users(names: &str) -> BTreeSet<Alias> {
        names.split(' ').map(Alias::of).collect()
    }

    #[test]
    fn colleagues_are_authors_only_where_all_users_are_hosts() {
        for (are_all_users_hosts, expected) in [(true, "ada bob"), (false, "ada")] {
            let candidates = Candidates {
                configured: users("ada bob offboarded"),
                are_all_users_hosts,
                holders: users("ada offboarded removed"),
                removed: users("removed"),
            };
            assert_eq!(candidates.entitled(|user| user == Alias::of("offboarded")), users(expected));
        }
    }

    #[test]
    fn only_the_role_of_a_host_rests_on_the_author_of_the_link() {
        for (is_admin, is_cohost, expected) in [(true, false, Some(7)), (true, true, None), (false, false, None)] {
            let mut claims = Claims { link_author: Some(7), ..Claims::default() };
            claims.video.room_admin = is_admin;
            claims.video.cohost = is_cohost;
            assert_eq!(required_author(&claims), expected.map(Alias::from));
        }
    }
}
