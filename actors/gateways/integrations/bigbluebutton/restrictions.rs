//! The parameters of `create` that restrict people, as tags of the room and hidden parts of the page. Unknown ones are refused.

use super::failure::Failure;
use super::request::Request;
use serde::{Deserialize, Serialize};
use starling_meeting::{Lock, Locks};
use std::collections::{BTreeMap, BTreeSet};

/// The parameters that begin with `lockSettings`. Those with `None` are read by their names.
const LOCK_SETTINGS: [(&str, Option<Lock>); 13] = [
    ("DisableCam", Some(Lock::Camera)),
    ("DisablePublicChat", Some(Lock::PublicChat)),
    ("DisablePrivateChat", Some(Lock::PrivateChat)),
    ("DisableNote", Some(Lock::Notes)),
    ("DisableNotes", Some(Lock::Notes)),
    ("HideUserList", Some(Lock::People)),
    ("HideViewersCursor", Some(Lock::Whiteboard)),
    ("HideViewersAnnotation", Some(Lock::Whiteboard)),
    ("DisableMic", None),
    ("LockedLayout", None),
    ("LockOnJoin", None),
    ("LockOnJoinConfigurable", None),
    ("PresenterPolicy", None),
];

/// Values of `disabledFeatures`, each with the feature that the room turns off and the part that the page hides.
const FEATURES: [(&str, &str, &str); 16] = [
    ("breakoutRooms", "breakouts", "breakouts"),
    ("captions", "captions", "captions"),
    ("chat", "chat", "chat"),
    ("customVirtualBackgrounds", "", "backgrounds"),
    ("deleteChatMessage", "delete", "delete"),
    ("infiniteWhiteboard", "whiteboard", "whiteboard"),
    ("layouts", "", "view"),
    ("liveTranscription", "captions", "captions"),
    ("polls", "polls", "polls"),
    ("presentation", "slides", "present"),
    ("privateChat", "private_chat", ""),
    ("raiseHand", "", "hand"),
    ("replyChatMessage", "", "reply"),
    ("screenshare", "", "screen"),
    ("sharedNotes", "notes", "notes"),
    ("userReactions", "", "react"),
];

/// Features that the meeting page does not have.
const ABSENT_FEATURES: &str = "cameraAsContent chatEmojiPicker chatMessageReactions downloadPresentationConvertedToPdf \
    downloadPresentationOriginalFile downloadPresentationWithAnnotations editChatMessage externalVideos \
    importPresentationWithAnnotationsFromBreakoutRooms importSharedNotesFromBreakoutRooms learningDashboard \
    learningDashboardDownloadSessionData multiFunctionalMode pinChatMessage plugins quizzes snapshotOfCurrentSlide timer";

/// The viewers who wait for a moderator's decision.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub(super) enum GuestPolicy {
    #[default]
    AlwaysAccept,
    /// Viewers with `guest=true` wait.
    AlwaysAcceptAuth,
    /// Viewers without `guest=false` wait.
    AskModerator,
    /// Viewers without `guest=false` are refused.
    AlwaysDeny,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Restrictions {
    pub(super) guests: GuestPolicy,
    pub(super) tags: BTreeMap<String, String>,
    pub(super) hidden: BTreeSet<String>,
    pub(super) has_locked_layout: bool,
}

impl Restrictions {
    pub(super) fn read(request: &Request) -> Result<Self, Failure> {
        let policy = request.get("guestPolicy").unwrap_or("ALWAYS_ACCEPT").to_ascii_uppercase();
        let guests =
            serde_json::from_value(policy.into()).map_err(|error| Failure::invalid(format!("guestPolicy: {error}")))?;
        let has_locks = request.flag("lockSettingsLockOnJoin")? != Some(false);
        let (disabled, hidden): (BTreeSet<_>, BTreeSet<_>) = disabled_features(request)?.into_iter().unzip();
        let has_waiting_room = matches!(guests, GuestPolicy::AskModerator | GuestPolicy::AlwaysAcceptAuth);

        let tags = [
            ("entry", if has_waiting_room { "waiting" } else { "open" }.into()),
            ("locks", locks(request, has_locks)?.to_string()),
            ("may_unmute", (!(request.is_on("lockSettingsDisableMic")? && has_locks)).to_string()),
            ("disabled", Vec::from_iter(disabled).join(",")),
            ("cameras_max", request.number("meetingCameraCap")?.map(|max| max.to_string()).unwrap_or_default()),
        ];

        let tags = tags.into_iter().filter(|(_, value)| !value.is_empty());
        Ok(Self {
            guests,
            tags: tags.map(|(name, value)| (format!("starling.{name}"), value)).collect(),
            hidden: hidden.into_iter().filter(|part| !part.is_empty()).map(String::from).collect(),
            has_locked_layout: request.is_on("lockSettingsLockedLayout")? && has_locks,
        })
    }

    pub(super) fn allow_slides(&self) -> bool {
        !self.hidden.contains("present")
    }
}

fn locks(request: &Request, has_locks: bool) -> Result<Locks, Failure> {
    // In BigBlueButton, only the presenter shares a screen, draws and starts polls, and the chat has no files.
    let mut locks = match request.get("lockSettingsPresenterPolicy") {
        Some("freeForAll") => vec![Lock::Files],
        None | Some("moderatorOnly" | "requireApproval") => {
            vec![Lock::Files, Lock::Screen, Lock::Whiteboard, Lock::Polls]
        }
        Some(other) => return Err(unsupported(&format!("lockSettingsPresenterPolicy={other}"))),
    };
    locks.extend(request.is_on("webcamsOnlyForModerator")?.then_some(Lock::OtherCameras));

    for name in request.parameters.keys() {
        let Some(setting) = name.strip_prefix("lockSettings") else { continue };
        match LOCK_SETTINGS.iter().find(|(known, _)| *known == setting) {
            Some((_, Some(lock))) if request.is_on(name)? && has_locks => locks.push(*lock),
            None if request.is_on(name) != Ok(false) => return Err(unsupported(name)),
            _ => {}
        }
    }

    Ok(locks.into_iter().collect())
}

/// Pairs of a feature of the room and a part of the page; either may be empty.
fn disabled_features(request: &Request) -> Result<Vec<(&'static str, &'static str)>, Failure> {
    let mut names = request.list("disabledFeatures");
    let excluded = request.list("disabledFeaturesExclude");
    names.retain(|name| !excluded.contains(name) && !ABSENT_FEATURES.split(' ').any(|absent| absent == *name));

    let mut features = Vec::new();
    for name in names {
        let name = if name == "virtualBackgrounds" { "customVirtualBackgrounds" } else { name };
        let found = FEATURES.iter().find(|(known, ..)| *known == name);
        let (_, feature, part) = found.ok_or_else(|| unsupported(&format!("disabledFeatures={name}")))?;
        features.push((*feature, *part));
    }

    for (name, value, feature) in [
        ("breakoutRoomsEnabled", false, ("breakouts", "breakouts")),
        ("breakoutRoomsPrivateChatEnabled", false, ("breakout_private_chat", "")),
        ("allowModsToEjectCameras", false, ("", "stop-camera")),
        ("virtualBackgroundsDisabled", true, ("", "backgrounds")),
    ] {
        features.extend((request.flag(name)? == Some(value)).then_some(feature));
    }

    Ok(features)
}

fn unsupported(setting: &str) -> Failure {
    Failure::new("unsupportedSetting", format!("this server cannot apply {setting}"))
}
