//! The limits of the audit trail. Entries compete only within their pool, and there the source with the most entries loses first.

use crate::entry::{AuditEntry, ERASED};
use crate::event::{ADMIN, is_account};
use std::net::{IpAddr, Ipv6Addr};

/// A part of the trail with limits of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Pool {
    Operators,
    /// Users who have logged in, users of applications, and API keys.
    Accounts,
    /// Guests and holders of links, who can choose any number of names.
    Guests,
    RefusedLogins,
}

/// The limits of a pool.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    /// Entries that the cluster keeps.
    pub(crate) kept: usize,
    /// New entries of one node in one period of its intake.
    pub(crate) new: usize,
    /// The same for one source.
    pub(crate) new_of_source: usize,
}

impl Pool {
    pub(crate) const ALL: [Self; 4] = [Self::Operators, Self::Accounts, Self::Guests, Self::RefusedLogins];

    pub(crate) fn of(entry: &AuditEntry) -> Self {
        if entry.action == "login_refused" {
            Self::RefusedLogins
        } else if entry.action == "operator_change" || entry.actor.starts_with(ADMIN) {
            Self::Operators
        } else if is_account(&entry.actor) || entry.actor == ERASED {
            Self::Accounts
        } else {
            Self::Guests
        }
    }

    /// `new` exceeds `new_of_source` times the number of actions in the pool, so that one client cannot use it up.
    pub(crate) fn limits(self) -> Limits {
        match self {
            Self::Operators => Limits { kept: 20_000, new: 20_000, new_of_source: 1_000 },
            Self::Accounts => Limits { kept: 100_000, new: 20_000, new_of_source: 1_000 },
            Self::Guests => Limits { kept: 20_000, new: 4_000, new_of_source: 200 },
            Self::RefusedLogins => Limits { kept: 5_000, new: 500, new_of_source: 20 },
        }
    }

    pub(crate) fn has_accounts(self) -> bool {
        matches!(self, Self::Operators | Self::Accounts)
    }
}

/// The origin of entries that share a limit. It includes the action, so that a flood of logins cannot displace a user's own download.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Source<Text> {
    action: Text,
    /// The account, or the room of a guest whose address is unknown.
    name: Text,
    pub(crate) network: Option<IpAddr>,
}

impl<'a> Source<&'a str> {
    pub(crate) fn of(entry: &'a AuditEntry) -> Self {
        let action = entry.action.as_str();
        if Pool::of(entry).has_accounts() {
            return Self { action, name: &entry.actor, network: None };
        }

        match entry.address.parse() {
            Ok(address) => Self { action, name: "", network: Some(network(address)) },
            Err(_) => Self { action, name: &entry.room, network: None },
        }
    }

    pub(crate) fn into_owned(self) -> Source<String> {
        Source { action: self.action.to_owned(), name: self.name.to_owned(), network: self.network }
    }
}

/// An IPv6 client can use any address of its /64.
fn network(address: IpAddr) -> IpAddr {
    match address {
        IpAddr::V4(_) => address,
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() & (u128::MAX << 64)).into(),
    }
}
