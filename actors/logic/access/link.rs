//! Links to meetings. A link has all that a node needs to accept it, so that no node stores any: 16 bytes in base64url.
//!
//! | bits | |
//! |---|---|
//! | 32 | creation, seconds since the epoch |
//! | 25 | validity, seconds; all ones: as long as the meeting's series |
//! | 2 | role: 0 = guest, 1 = host |
//! | 5 | number, which distinguishes links of the same second |
//! | 64 | HMAC-SHA256 of the fields above, the name of the room and the [`Issuer`], truncated |

use super::ownership::Alias;
use super::role::Role;
use aws_lc_rs::{constant_time, hmac};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use starling_protocol::keys::{KeyRing, Secret};
use starling_protocol::{Realm, RoomName};

/// Longest validity of a link, seconds: 366 days.
pub const VALIDITY_MAX_S: i64 = 366 * 24 * 3_600;
/// Marks a link that lasts as long as the series of its meeting.
pub const VALIDITY_OF_SERIES: i64 = 0x1ff_ffff;
/// Bytes of the fields, and of the code that authenticates them.
const FIELDS_BYTES: usize = 8;

/// Reason why a link is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LinkError {
    /// The link is incomplete, changed, or of another room or cluster.
    Invalid,
    /// The link has expired.
    Expired,
}

/// The maker of a link. The link has no space for it, so a node tries all issuers that the room can have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Issuer {
    /// An operator, an application, or a meeting with an owner.
    Cluster,
    /// A host in a room without an owner. The link opens only rooms of the host's realm.
    Host(Realm),
    /// A user. Only host links name one, because a guest's invitation outlasts its author's rights.
    User(Alias),
}

impl Issuer {
    /// The issuer of a new link, by the user and the realm behind its maker's role.
    #[must_use]
    pub fn of(role: Role, author: Option<Alias>, realm: Option<Realm>, has_owner: bool) -> Self {
        match (author, realm) {
            (Some(author), _) if role == Role::Host => Self::User(author),
            (_, Some(realm)) if !has_owner => Self::Host(realm),
            _ => Self::Cluster,
        }
    }

    /// The user with whose rights the link ends.
    #[must_use]
    pub fn author(self) -> Option<Alias> {
        if let Self::User(author) = self { Some(author) } else { None }
    }

    /// The realm whose rooms the link opens; `None` = all.
    #[must_use]
    pub fn realm(self) -> Option<Realm> {
        match self {
            Self::Cluster => None,
            Self::Host(realm) => Some(realm),
            Self::User(_) => Some(Realm::Page),
        }
    }

    /// The bytes that follow the room's name in the signed text. UTF-8 has no byte `0xff`, so they are no part of a name.
    fn suffix(self) -> Vec<u8> {
        let (kind, number) = match self {
            Self::Cluster => return Vec::new(),
            Self::Host(Realm::Application) => (0, 0),
            Self::Host(Realm::Page | Realm::Shared) => (1, 0),
            Self::Host(Realm::Jitsi(application)) => (2, application),
            Self::User(author) => (3, author.into()),
        };
        [&[0xff, kind][..], &u64::to_be_bytes(number)].concat()
    }
}

/// The fields of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MeetingLink {
    /// Unix time of its creation, seconds.
    pub created_at: i64,
    /// Validity, seconds; at most [`VALIDITY_MAX_S`], or [`VALIDITY_OF_SERIES`].
    pub validity_s: i64,
    /// The role that the link gives.
    pub role: Role,
    /// Number below 32.
    pub number: u8,
    /// Its maker.
    pub issuer: Issuer,
}

impl MeetingLink {
    /// Unix time at which the link expires.
    pub fn expires_at(&self) -> i64 {
        if self.is_of_series() { i64::MAX } else { self.created_at + self.validity_s }
    }

    /// Whether the link is valid for as long as its meeting's series.
    pub fn is_of_series(&self) -> bool {
        self.validity_s == VALIDITY_OF_SERIES
    }

    /// Text of the link for a room, after the room's name in the URL.
    pub fn encode(&self, room: &RoomName, secret: &Secret) -> String {
        let fields = self.fields();
        URL_SAFE_NO_PAD.encode([fields, authentication_code(&fields, room, self.issuer, secret)].concat())
    }

    /// Reads a link of one of these issuers. Any of the keys may have signed it, so that links stay valid when a key is added.
    ///
    /// # Errors
    /// [`LinkError`].
    pub fn decode(
        text: &str,
        room: &RoomName,
        keys: &KeyRing,
        issuers: &[Issuer],
        now_s: i64,
    ) -> Result<Self, LinkError> {
        let bytes = URL_SAFE_NO_PAD.decode(text).map_err(|_| LinkError::Invalid)?;
        let (fields, code) = bytes.split_first_chunk::<FIELDS_BYTES>().ok_or(LinkError::Invalid)?;
        let is_signed_by = |issuer: &Issuer| {
            let mut codes = keys.iter().map(|(_, secret)| authentication_code(fields, room, *issuer, secret));
            codes.any(|expected| constant_time::verify_slices_are_equal(&expected, code).is_ok())
        };
        let issuer = issuers.iter().copied().find(is_signed_by).ok_or(LinkError::Invalid)?;

        let fields = u64::from_be_bytes(*fields);
        let role = match fields >> 5 & 3 {
            0 => Role::Guest,
            1 => Role::Host,
            _ => return Err(LinkError::Invalid),
        };

        let part = |value: u64| i64::try_from(value).unwrap_or_default();
        let created_at = part(fields >> 32);
        let validity_s = part(fields >> 7 & 0x1ff_ffff);
        let link = Self { created_at, validity_s, role, number: (fields & 31) as u8, issuer };
        if link.expires_at() <= now_s { Err(LinkError::Expired) } else { Ok(link) }
    }

    /// Id by which the link is withdrawn. It is not sufficient to join.
    pub fn id(&self) -> String {
        URL_SAFE_NO_PAD.encode(self.fields())
    }

    fn fields(&self) -> [u8; FIELDS_BYTES] {
        let part = |value: i64| u64::try_from(value).unwrap_or_default();
        let role = u64::from(self.role == Role::Host);
        let created_at = part(self.created_at) << 32;
        (created_at | part(self.validity_s) << 7 | role << 5 | u64::from(self.number & 31)).to_be_bytes()
    }
}

/// The first bytes of the HMAC. The fields have a fixed length, so that they cannot be mistaken for a part of the name.
fn authentication_code(fields: &[u8; FIELDS_BYTES], room: &RoomName, issuer: Issuer, secret: &Secret) -> [u8; 8] {
    let key = hmac::Key::new(hmac::HMAC_SHA256, secret.reveal().as_bytes());
    let tag = hmac::sign(&key, &[fields, room.as_bytes(), &issuer.suffix()].concat());
    let mut code = [0; 8];
    code.copy_from_slice(&tag.as_ref()[..8]);
    code
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: i64 = 1_800_000_000;
    const DAY: i64 = 24 * 3_600;

    fn link() -> MeetingLink {
        MeetingLink { created_at: NOW, validity_s: 7 * DAY, role: Role::Host, number: 7, issuer: Issuer::Cluster }
    }

    fn keys() -> KeyRing {
        KeyRing::single("one", "secret")
    }

    fn secret() -> Secret {
        Secret::new("secret")
    }

    #[test]
    fn link_has_its_role_and_expiry_until_it_expires() {
        for role in [Role::Guest, Role::Host] {
            for validity_s in [1, 7 * DAY, VALIDITY_MAX_S] {
                let link = MeetingLink { role, validity_s, ..link() };
                let text = link.encode(&"weekly-board".into(), &secret());
                assert_eq!(text.len(), 22);
                let decode =
                    |now_s| MeetingLink::decode(&text, &"weekly-board".into(), &keys(), &[Issuer::Cluster], now_s);
                assert_eq!([decode(NOW), decode(NOW + validity_s - 1)], [Ok(link); 2]);
                assert_eq!(decode(NOW + validity_s), Err(LinkError::Expired));
            }
        }
    }

    #[test]
    fn changed_and_foreign_links_are_invalid() {
        let text = link().encode(&"room".into(), &secret());
        let decode = |text: &str, room: &str, keys: &KeyRing| {
            MeetingLink::decode(text, &room.into(), keys, &[Issuer::Cluster], NOW)
        };
        for (index, _) in text.char_indices() {
            let other = if text.as_bytes()[index] == b'A' { "B" } else { "A" };
            let mut changed = text.clone();
            changed.replace_range(index..=index, other);
            assert_eq!(decode(&changed, "room", &keys()), Err(LinkError::Invalid), "{changed}");
        }

        let longer = format!("{text}AA");
        for text in ["", "A", "%%%", &text[..21], &text[..11], &longer, "weekly"] {
            assert_eq!(decode(text, "room", &keys()), Err(LinkError::Invalid), "{text:?}");
        }
        for room in ["Room", "roo", "room ", ""] {
            assert_eq!(decode(&text, room, &keys()), Err(LinkError::Invalid), "of the room {room:?}");
        }
        assert_eq!(decode(&text, "room", &KeyRing::single("one", "other")), Err(LinkError::Invalid));

        let mut more = KeyRing::single("another", "other");
        more.extend(keys());
        assert_eq!(decode(&text, "room", &more), Ok(link()), "a key was added");
    }

    #[test]
    fn id_distinguishes_links_but_is_none() {
        let other = MeetingLink { number: 8, ..link() };
        assert_ne!(link().id(), other.id());
        let decoded = MeetingLink::decode(&link().id(), &"room".into(), &keys(), &[Issuer::Cluster], NOW);
        assert_eq!(decoded, Err(LinkError::Invalid));
    }

    #[test]
    fn link_is_valid_only_for_its_own_issuer() {
        let issuers = [
            Issuer::Cluster,
            Issuer::Host(Realm::Page),
            Issuer::Host(Realm::Jitsi(7)),
            Issuer::User(7.into()),
            Issuer::User(8.into()),
        ];
        for issuer in issuers {
            let link = MeetingLink { issuer, ..link() };
            let text = link.encode(&"room".into(), &secret());
            let decode = |issuers: &[Issuer]| MeetingLink::decode(&text, &"room".into(), &keys(), issuers, NOW);
            let others: Vec<_> = issuers.into_iter().filter(|other| *other != issuer).collect();
            assert_eq!(decode(&issuers), Ok(link));
            assert_eq!(decode(&others), Err(LinkError::Invalid));
        }
    }
}
