//! Names that applications choose: of rooms, and of participants. Both are any text, so only their types keep one from being
//! passed for the other. They are stored, sent, hashed and logged exactly like a `String`.

use ref_cast::RefCast;
use serde::{Deserialize, Serialize};
use std::borrow::Borrow;
use std::fmt;
use std::ops::Deref;

macro_rules! text_type {
    ($(#[$attribute:meta])* $name:ident) => {
        $(#[$attribute])*
        #[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, RefCast)]
        #[repr(transparent)]
        #[serde(transparent)]
        pub struct $name(String);

        impl $name {
            /// Borrows a field of one of LiveKit's messages as this type, without a copy.
            #[must_use]
            pub fn from_ref(text: &String) -> &Self {
                Self::ref_cast(text)
            }

            /// The text.
            #[must_use]
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl From<String> for $name {
            fn from(text: String) -> Self {
                Self(text)
            }
        }

        impl From<&String> for $name {
            fn from(text: &String) -> Self {
                Self(text.clone())
            }
        }

        impl From<&str> for $name {
            fn from(text: &str) -> Self {
                Self(text.to_owned())
            }
        }

        impl From<$name> for String {
            fn from(name: $name) -> Self {
                name.0
            }
        }

        impl Deref for $name {
            type Target = str;

            fn deref(&self) -> &str {
                &self.0
            }
        }

        impl Borrow<str> for $name {
            fn borrow(&self) -> &str {
                &self.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(&self.0, formatter)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Debug::fmt(&self.0, formatter)
            }
        }

        compare_with_text!($name, str);
        compare_with_text!($name, &str);
        compare_with_text!($name, String);
    };
}

/// LiveKit's messages have both names as plain text.
macro_rules! compare_with_text {
    ($name:ident, $text:ty) => {
        impl PartialEq<$text> for $name {
            fn eq(&self, text: &$text) -> bool {
                self.0[..] == text[..]
            }
        }

        impl PartialEq<$name> for $text {
            fn eq(&self, name: &$name) -> bool {
                self[..] == name.0[..]
            }
        }
    };
}

text_type! {
    /// Name of a room or a [subroom](crate::subroom). It outlasts the room: the next room of that name has another sid.
    RoomName
}

text_type! {
    /// Identity of a participant, from its token. It is unique in a room, and stays the same when the participant joins again.
    ParticipantIdentity
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::HashSet;

    #[test]
    fn names_are_stored_and_logged_as_text() {
        let room = RoomName::from("Hörsaal \"1\"");

        assert_eq!(serde_json::to_string(&room).unwrap(), r#""Hörsaal \"1\"""#);
        assert_eq!(serde_json::from_str::<RoomName>(r#""Hörsaal \"1\"""#).unwrap(), room);
        assert_eq!(format!("{room:?}"), r#""Hörsaal \"1\"""#);
        assert_eq!(format!("{:4}|", ParticipantIdentity::from("ada")), "ada |");
    }

    #[test]
    fn a_set_of_names_is_searched_by_text() {
        let identities = HashSet::from([ParticipantIdentity::from("ada")]);

        assert!(identities.contains("ada"));
        assert!(!identities.contains("Ada"));
    }
}
