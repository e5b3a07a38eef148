//! Owners and co-owners of stored meetings, and what each of them may do on the start page.

use sha2::{Digest, Sha256};
use std::collections::BTreeSet;

/// Co-owners of one meeting. A group counts as one.
pub const CO_OWNERS_MAX: usize = 50;
/// Length of a co-owner's name, bytes. All names of a meeting fit one request.
const NAME_BYTES_MAX: usize = 270;

/// A hash of a name by which a user can be a co-owner, such as `email:ada@example.org` or `group:staff`. A cookie has no space for the
/// names of many groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Alias(pub [u8; 8]);

impl Alias {
    /// The alias of an account, or of a name that [`co_owner_names`] has returned.
    #[must_use]
    pub fn of(name: &str) -> Self {
        Self(Sha256::digest(name).first_chunk().copied().unwrap_or_default())
    }

    /// The alias of the user with this address, in any case.
    #[must_use]
    pub fn of_email(address: &str) -> Self {
        Self::of(&email_name(address))
    }

    /// The alias of the members of a group.
    #[must_use]
    pub fn of_group(group: &str) -> Self {
        Self::of(&format!("group:{group}"))
    }
}

impl From<u64> for Alias {
    fn from(number: u64) -> Self {
        Self(number.to_be_bytes())
    }
}

impl From<Alias> for u64 {
    fn from(alias: Alias) -> Self {
        Self::from_be_bytes(alias.0)
    }
}

/// The name of the co-owner with this address.
#[must_use]
pub fn email_name(address: &str) -> String {
    format!("email:{}", address.trim().to_lowercase())
}

/// A user who has logged in to the meeting page.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct User {
    /// `password:NAME` or `openid:ID`.
    pub account: String,
    /// The address and the groups that the provider has confirmed at the login.
    pub aliases: Vec<Alias>,
}

impl User {
    /// All aliases by which the user can be a co-owner.
    pub fn all_aliases(&self) -> impl Iterator<Item = Alias> {
        self.aliases.iter().copied().chain([Alias::of(&self.account)])
    }

    /// Whether a co-owner's name applies to the user.
    #[must_use]
    pub fn is_named(&self, name: &str) -> bool {
        name == self.account || self.aliases.contains(&Alias::of(name))
    }

    /// The user's relation to a meeting with this owner and these co-owners.
    #[must_use]
    pub fn relation(&self, owner: Option<&str>, co_owners: &BTreeSet<String>) -> Relation {
        if owner == Some(&self.account) {
            Relation::Owner
        } else if co_owners.iter().any(|name| self.is_named(name)) {
            Relation::CoOwner
        } else {
            Relation::Colleague
        }
    }
}

/// The relation of a user to a stored meeting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Relation {
    /// The meeting belongs to the user.
    Owner,
    /// The owner has named the user, or one of the user's groups.
    CoOwner,
    /// Any other user.
    Colleague,
}

/// A request of a user about a stored meeting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OwnerAction {
    /// Reads its settings, attendance, past meetings and recordings.
    Read,
    /// Changes its settings, shares a past meeting, or requests a transcript.
    Manage,
    /// Names its co-owners.
    NameCoOwners,
    /// Deletes the meeting, a past meeting or a recording.
    Delete,
}

/// Reason why a user's request about a stored meeting is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OwnerRefusal {
    /// The user must not learn that the meeting exists.
    Hidden,
    /// A co-owner has requested something that is for the owner.
    OwnerOnly,
}

impl Relation {
    /// Decides a request.
    ///
    /// # Errors
    /// [`OwnerRefusal`].
    pub fn permit(self, action: OwnerAction) -> Result<(), OwnerRefusal> {
        match (self, action) {
            (Self::Owner, _) | (Self::CoOwner, OwnerAction::Read | OwnerAction::Manage) => Ok(()),
            (Self::CoOwner, OwnerAction::NameCoOwners | OwnerAction::Delete) => Err(OwnerRefusal::OwnerOnly),
            (Self::Colleague, _) => Err(OwnerRefusal::Hidden),
        }
    }
}

/// The logins that a cluster has.
#[derive(Clone, Debug, Default)]
pub struct Directory<'a> {
    /// Names of the users with a password.
    pub users: Vec<&'a str>,
    /// Whether users log in at an OpenID Connect provider.
    pub has_provider: bool,
}

/// Reason why a list of co-owners is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CoOwnerError {
    /// The list is too long.
    #[error("co_owners has {0} entries, but may have {CO_OWNERS_MAX}")]
    TooMany(usize),
    /// An entry is too long.
    #[error("an entry of co_owners has {0} bytes, but may have {NAME_BYTES_MAX}")]
    TooLong(usize),
    /// An entry matches no user.
    #[error("the co-owner {0:?} is no user name, email address, openid:ID or group:NAME")]
    Unknown(String),
    /// An entry needs a provider.
    #[error("the co-owner {0:?} could never log in, because meetings.openid is not set")]
    NoProvider(String),
}

/// The stored names of the co-owners that an owner has typed: `password:NAME`, `openid:ID`, `email:ADDRESS` or `group:NAME`. Those in
/// `present` stay valid after their user has gone, so that the owner can still change the others.
///
/// # Errors
/// [`CoOwnerError`].
pub fn co_owner_names(
    typed: &[String],
    present: &BTreeSet<String>,
    directory: &Directory<'_>,
) -> Result<BTreeSet<String>, CoOwnerError> {
    if typed.len() > CO_OWNERS_MAX {
        return Err(CoOwnerError::TooMany(typed.len()));
    }

    let name = |text: &String| match present.get(text) {
        Some(name) => Ok(name.clone()),
        None => co_owner_name(text.trim(), directory),
    };
    typed.iter().map(name).collect()
}

fn co_owner_name(text: &str, directory: &Directory<'_>) -> Result<String, CoOwnerError> {
    if text.len() > NAME_BYTES_MAX {
        return Err(CoOwnerError::TooLong(text.len()));
    }

    let user = text.strip_prefix("password:").unwrap_or(text);
    if directory.users.contains(&user) {
        return Ok(format!("password:{user}"));
    }

    let name = match text.split_once(':') {
        _ if text.contains(char::is_control) => None,
        Some((kind @ ("openid" | "group"), rest)) if !rest.is_empty() => Some(format!("{kind}:{}", rest.trim())),
        Some(("email", address)) if is_address(address) => Some(email_name(address)),
        None if is_address(text) => Some(email_name(text)),
        _ => None,
    };

    match name {
        Some(name) if directory.has_provider => Ok(name),
        Some(_) => Err(CoOwnerError::NoProvider(text.into())),
        None => Err(CoOwnerError::Unknown(text.into())),
    }
}

/// Whether the text is one address. A pasted list of several would match nobody.
fn is_address(text: &str) -> bool {
    let Some((local, domain)) = text.split_once('@') else { return false };
    !local.is_empty() && !domain.is_empty() && !domain.contains('@') && !text.contains([' ', ',', ';', '<'])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(typed: &[&str], has_provider: bool) -> Result<BTreeSet<String>, CoOwnerError> {
        let typed: Vec<String> = typed.iter().map(|&text| text.to_owned()).collect();
        let present = BTreeSet::from(["password:gone".to_owned()]);
        co_owner_names(&typed, &present, &Directory { users: vec!["bob"], has_provider })
    }

    #[test]
    fn typed_co_owners_get_their_kind() {
        let typed = [" bob", "password:gone", "Cem@Example.org", "group:Year 7", "openid:u-1"];
        let expected = ["email:cem@example.org", "group:Year 7", "openid:u-1", "password:bob", "password:gone"];
        assert_eq!(Vec::from_iter(names(&typed, true).unwrap()), expected);
    }

    #[test]
    fn co_owner_who_could_never_log_in_is_refused() {
        for text in ["", "eve", "password:eve", "group:", "a@b.org, c@d.org", "email:eve", "group:a\nb"] {
            assert_eq!(names(&[text], true), Err(CoOwnerError::Unknown(text.into())));
        }
        assert_eq!(names(&["group:staff"], false), Err(CoOwnerError::NoProvider("group:staff".into())));
        assert_eq!(names(&["bob"; 51], true), Err(CoOwnerError::TooMany(51)));
        assert_eq!(names(&[&"a".repeat(271)], true), Err(CoOwnerError::TooLong(271)));
    }

    #[test]
    fn user_is_a_co_owner_by_account_address_or_group() {
        let aliases = vec![Alias::of_email("Cem@example.org"), Alias::of_group("staff")];
        let user = User { account: "openid:bob".into(), aliases };
        let relation = |name: &str| user.relation(Some("password:ada"), &names(&[name], true).unwrap());
        for name in ["openid:bob", "cem@EXAMPLE.org", "group:staff"] {
            assert_eq!(relation(name), Relation::CoOwner, "{name}");
        }
        for name in ["bob", "group:Staff", "group:cem@example.org", "openid:staff"] {
            assert_eq!(relation(name), Relation::Colleague, "{name}");
        }
        assert_eq!(user.relation(Some("openid:bob"), &BTreeSet::new()), Relation::Owner);
    }

    #[test]
    fn only_the_owner_deletes_and_names_co_owners() {
        let actions = [OwnerAction::Read, OwnerAction::Manage, OwnerAction::NameCoOwners, OwnerAction::Delete];
        let decisions = |relation: Relation| actions.map(|action| relation.permit(action));
        let refused = Err(OwnerRefusal::OwnerOnly);
        assert_eq!(decisions(Relation::Owner), [Ok(()); 4]);
        assert_eq!(decisions(Relation::CoOwner), [Ok(()), Ok(()), refused, refused]);
        assert_eq!(decisions(Relation::Colleague), [Err(OwnerRefusal::Hidden); 4]);
    }
}
