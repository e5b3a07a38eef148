//! The requests that a meeting performs. In URLs and between nodes, each is a path such as `polls/vote`.

use serde::{Deserialize, Serialize};

/// Defines an enum for each feature, and [`Method`] with its conversions from and to paths.
macro_rules! methods {
    ($($(#[$about:meta])* $feature:ident($methods:ident) { $($(#[$doc:meta])* $method:ident = $path:literal,)* })*) => {
        $(
            $(#[$about])*
            #[derive(Clone, Copy, Debug, PartialEq, Eq)]
            pub enum $methods {
                $(#[doc = concat!("`", $path, "`.")] $(#[$doc])* $method,)*
            }

            impl From<$methods> for Method {
                fn from(method: $methods) -> Self {
                    Self::$feature(method)
                }
            }

            impl PartialEq<$methods> for Method {
                fn eq(&self, other: &$methods) -> bool {
                    matches!(self, Self::$feature(method) if method == other)
                }
            }
        )*

        /// A request to a meeting.
        #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(from = "String", into = "String")]
        pub enum Method {
            $($(#[$about])* $feature($methods),)*
            /// A path that this version lacks. A node passes it on, because the room's host may be newer.
            Unknown(String),
        }

        impl Method {
            /// All methods that this version has.
            #[cfg(test)]
            pub(crate) const ALL: &[Self] = &[$($(Self::$feature($methods::$method),)*)*];

            /// The path of the request.
            #[must_use]
            pub fn path(&self) -> &str {
                match self {
                    $($(Self::$feature($methods::$method) => $path,)*)*
                    Self::Unknown(path) => path,
                }
            }
        }

        impl From<&str> for Method {
            fn from(path: &str) -> Self {
                match path {
                    $($($path => Self::$feature($methods::$method),)*)*
                    _ => Self::Unknown(path.to_owned()),
                }
            }
        }
    };
}

methods! {
    /// The attendance of a running room, for hosts.
    Attendance(AttendanceMethod) {
        State = "attendance/state",
        /// The same without the latest durations. It changes nothing, so it suits frequent requests.
        Recorded = "attendance/recorded",
    }
    /// Breakout rooms.
    Breakouts(BreakoutsMethod) {
        State = "breakouts/state",
        Work = "breakouts/work",
        Help = "breakouts/help",
        Choose = "breakouts/choose",
        Open = "breakouts/open",
        Assign = "breakouts/assign",
        Timer = "breakouts/timer",
        Message = "breakouts/message",
        Close = "breakouts/close",
    }
    /// Live captions.
    Captions(CaptionsMethod) {
        Read = "captions/read",
        Language = "captions/language",
    }
    /// The chat. Its messages are data messages, not requests.
    Chat(ChatMethod) {
        History = "chat/history",
        Receipt = "chat/receipt",
        Delete = "chat/delete",
    }
    /// The chat, notes and polls that are kept after the meeting.
    Content(ContentMethod) {
        Discard = "content/discard",
    }
    /// The notes and the whiteboard.
    Documents(DocumentsMethod) {
        Sync = "documents/sync",
        Update = "documents/update",
        Versions = "documents/versions",
        Version = "documents/version",
    }
    /// The waiting room, roles and bans.
    Entry(EntryMethod) {
        State = "entry/state",
        Mode = "entry/mode",
        Admit = "entry/admit",
        Refuse = "entry/refuse",
        Cohost = "entry/cohost",
        Demote = "entry/demote",
        Ban = "entry/ban",
    }
    /// The absence of hosts.
    Hosts(HostsMethod) {
        State = "hosts/state",
    }
    /// Recordings and streams of the room.
    Live(LiveMethod) {
        State = "live/state",
        /// A page requests it before it joins. The node that receives the request answers it.
        Preview = "live/preview",
    }
    /// Locks of the participants' controls.
    Locks(LocksMethod) {
        State = "locks/state",
        Set = "locks/set",
    }
    /// The rule about unmuting.
    Microphones(MicrophonesMethod) {
        Rule = "microphones/rule",
    }
    /// The participants of a room that is too large to list them.
    People(PeopleMethod) {
        Search = "people/search",
    }
    /// Polls.
    Polls(PollsMethod) {
        List = "polls/list",
        Create = "polls/create",
        Vote = "polls/vote",
        Close = "polls/close",
        Delete = "polls/delete",
    }
    /// The questions of a webinar.
    Questions(QuestionsMethod) {
        List = "questions/list",
        Ask = "questions/ask",
        Vote = "questions/vote",
        Answer = "questions/answer",
        Delete = "questions/delete",
    }
    /// Slides.
    Slides(SlidesMethod) {
        List = "slides/list",
        Add = "slides/add",
        Present = "slides/present",
        Page = "slides/page",
        Draw = "slides/draw",
        Stop = "slides/stop",
    }
    /// The webinar mode and its stage.
    Webinar(WebinarMethod) {
        State = "webinar/state",
        Mode = "webinar/mode",
        Stage = "webinar/stage",
        /// A page finds out, before it joins, whether its user will be a viewer.
        Preview = "webinar/preview",
    }
    /// Requests of nodes. Their paths have no slash, so that no request of a page has one of them.
    Internal(InternalMethod) {
        /// Reads the rules of a main room. The reply is the body of [`Self::InheritRules`].
        ReadRules = "read-rules",
        /// Gives a breakout room the rules of its main room.
        InheritRules = "inherit-rules",
        /// Reports to a main room that the caller was removed while it was in a breakout room or not connected. The body is its
        /// [`crate::TokenFacts`].
        Removed = "removed",
        /// Gives a main room the work of the breakout room whose name is the caller's identity. The reply is the body of
        /// [`Self::WorkKept`].
        KeepWork = "keep-work",
        /// Reports to a breakout room that its main room has its work.
        WorkKept = "work-kept",
        /// Finds the number of the breakout room that has a picture of a whiteboard which the caller may save. The body is the file's id.
        FindPicture = "find-picture",
        /// Checks whether the caller may download or upload a chat file. The body is a [`crate::FileRequest`].
        FileAccess = "file-access",
        /// Reads the standing of the token's holder in the body.
        Standing = "standing",
        /// Has the hosts join again whose link is by none of the authors in the body.
        KeepLinkHosts = "keep-link-hosts",
    }
}

impl From<String> for Method {
    fn from(path: String) -> Self {
        path.as_str().into()
    }
}

impl From<Method> for String {
    fn from(method: Method) -> Self {
        method.path().to_owned()
    }
}

impl Method {
    /// Whether the request needs [`crate::Meeting::set_people`] before.
    #[must_use]
    pub fn needs_people(&self) -> bool {
        matches!(
            self,
            Self::Entry(_)
                | Self::Breakouts(_)
                | Self::Microphones(_)
                | Self::Locks(LocksMethod::Set)
                | Self::Webinar(WebinarMethod::Stage | WebinarMethod::State)
        )
    }

    /// Whether each page sends this request when it connects. For a guest, the only person that it needs is the caller.
    #[must_use]
    pub fn is_sent_on_connect(&self) -> bool {
        matches!(self, Self::Breakouts(BreakoutsMethod::State) | Self::Webinar(WebinarMethod::State))
    }

    /// Whether the main room performs this request also for the participants of its breakout rooms.
    #[must_use]
    pub fn is_for_main_room(&self) -> bool {
        matches!(self, Self::Locks(_) | Self::Entry(EntryMethod::Cohost | EntryMethod::Demote | EntryMethod::Ban))
    }

    /// Whether the request reads or changes a setting of the meeting, and shows none of its content.
    #[must_use]
    pub fn is_about_settings(&self) -> bool {
        matches!(
            self,
            Self::Entry(EntryMethod::Mode | EntryMethod::State)
                | Self::Locks(_)
                | Self::Microphones(_)
                | Self::Webinar(WebinarMethod::Mode | WebinarMethod::State)
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn known_and_unknown_paths_travel_as_strings() {
        for (path, method) in [("polls/vote", PollsMethod::Vote.into()), ("a/b", Method::Unknown("a/b".into()))] {
            assert_eq!(serde_json::to_value(&method).unwrap(), path);
            assert_eq!(serde_json::from_value::<Method>(path.into()).unwrap(), method);
        }
    }
}
