//! Names of subrooms. A large room consists of a root, which has the room's name, and of subrooms named
//! `{room}~SR_{12 ASCII letters or digits}`. Placement treats each subroom as a room; clients never see its name.

use crate::RoomName;

/// Start of a subroom's id.
pub const ID_PREFIX: &str = "SR_";
/// Bytes by which a subroom's name is longer than that of its root.
pub const SUFFIX_BYTES: usize = SEPARATOR.len_utf8() + ID_PREFIX.len() + ID_CHARACTERS;

const SEPARATOR: char = '~';
/// Letters and digits after [`ID_PREFIX`].
const ID_CHARACTERS: usize = 12;

/// The name of a subroom of `room`; `id` includes [`ID_PREFIX`].
#[must_use]
pub fn name(room: &RoomName, id: &str) -> RoomName {
    format!("{room}{SEPARATOR}{id}").into()
}

/// The name of a subroom's root; `None` for the name of any other room.
#[must_use]
pub fn root_of(name: &str) -> Option<&str> {
    let (root, suffix) = name.split_at_checked(name.len().checked_sub(SUFFIX_BYTES)?)?;
    let characters = suffix.strip_prefix(SEPARATOR)?.strip_prefix(ID_PREFIX)?;
    (!root.is_empty() && characters.bytes().all(|byte| byte.is_ascii_alphanumeric())).then_some(root)
}

/// Whether this is the name of a subroom.
#[must_use]
pub fn is_subroom(name: &str) -> bool {
    root_of(name).is_some()
}

/// The name that clients and applications use: that of the root for a subroom, otherwise `name` itself.
#[must_use]
pub fn public_name(name: &str) -> &str {
    root_of(name).unwrap_or(name)
}

impl RoomName {
    /// [`root_of`] this room.
    #[must_use]
    pub fn root(&self) -> Option<Self> {
        root_of(self).map(Self::from)
    }

    /// The [`public_name`] of this room.
    #[must_use]
    pub fn public(&self) -> Self {
        public_name(self).into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_of_a_subroom_leads_to_its_root() {
        for room in ["a", "Hörsaal ~ 1", "~SR_"] {
            let subroom = name(&room.into(), "SR_abcDEF012345");
            assert_eq!((root_of(&subroom), public_name(&subroom)), (Some(room), room));
            assert_eq!(subroom.len(), room.len() + 16);
        }
    }

    #[test]
    fn similar_names_are_not_subrooms() {
        let suffixes =
            ["~SR_abcDEF01234", "~SR_abcDEF0123456", "~SR_abcDEF01234-", "-SR_abcDEF012345", "~SR_abcDEF0123é"];
        let similar = suffixes.map(|suffix| format!("hall{suffix}"));
        for other in similar.iter().map(String::as_str).chain(["", "~SR_abcDEF012345", "éééééééééa"]) {
            assert_eq!((root_of(other), public_name(other)), (None, other));
        }
    }
}
