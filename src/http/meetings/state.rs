//! State of the meeting page's routes, and the purposes of their keys.

use super::embed_origins::EmbedOrigins;
use super::languages::Languages;
use super::retention::Retention;
use super::running_streams::RunningStreams;
use crate::config::{Config, Logo, MeetingAccess, MeetingUser, Meetings};
use starling_openid::Provider;
use starling_runtime::live_setting::LiveSetting;
use starling_stored_meetings::StoredMeetings;
use std::sync::{Arc, OnceLock};

/// Purpose of the derived keys that sign links.
pub(super) const LINKS: &str = "starling meeting link";
/// Purpose of the derived keys that sign login cookies.
pub(super) const LOGINS: &str = "starling meeting login";
/// Purpose of the derived keys that sign the cookies of logins that have begun at the OpenID Connect provider.
pub(super) const OPENID_LOGINS: &str = "starling meeting OpenID Connect login";

/// Settings of the meeting page.
#[derive(Debug)]
pub(crate) struct MeetingState {
    pub(crate) config: Meetings,
    /// `meetings.users` after the last reload.
    pub(crate) users: LiveSetting<Vec<MeetingUser>>,
    /// Set if the node has started without the other members of its cluster.
    pub(super) lone_start: OnceLock<()>,
    pub(super) logo: Option<Logo>,
    pub(crate) languages: Languages,
    pub(super) retention: Retention,
    /// Whether the connection check may send test media.
    pub(super) offers_check: bool,
    pub(super) streams: RunningStreams,
    /// Set once the node has joined its cluster.
    pub(crate) stored: OnceLock<Arc<StoredMeetings>>,
    /// Sites that may embed the meeting page.
    pub(crate) embed_origins: EmbedOrigins,
    /// The OpenID Connect provider, if there is one.
    pub(super) provider: Option<Provider>,
    /// URL of the cluster for links: its domain, or the URL of this node; empty = the name that the client has used.
    pub(crate) public_url: String,
}

impl MeetingState {
    pub(crate) fn new(config: &Config) -> Self {
        // The check at the start has read the file a moment ago.
        let logo = Logo::read(&config.meetings.logo).inspect_err(|error| tracing::error!(%error, "logo not read"));
        Self {
            logo: logo.ok().flatten(),
            languages: Languages::read(&config.meetings.languages).0,
            offers_check: config.meetings.connection_check || config.is_open_to_all(),
            retention: Retention::new(config),
            streams: RunningStreams::default(),
            stored: OnceLock::new(),
            provider: Provider::new(config.meetings.openid.settings()),
            public_url: config.public_url().unwrap_or_default(),
            embed_origins: EmbedOrigins::new(config),
            users: LiveSetting::new(config.meetings.users.clone()),
            lone_start: OnceLock::new(),
            config: config.meetings.clone(),
        }
    }

    /// Whether the user `demo` exists. A reload can end the demo, but not begin it.
    pub(super) fn has_demo_user(&self) -> bool {
        self.config.has_demo_user() && self.users.get().is_empty()
    }

    /// Whether `meetings.users` has this name.
    pub(crate) fn has_user(&self, name: &str) -> bool {
        self.users.get().iter().any(|user| user.name == name)
    }

    /// Whether the account is that of a user whom `meetings.users` no longer has. A node without the meeting page lacks the list.
    pub(crate) fn is_removed_user(&self, account: &str) -> bool {
        let has_list = self.config.access != MeetingAccess::Off && !self.has_demo_user();
        has_list && account.strip_prefix("password:").is_some_and(|name| !self.has_user(name))
    }
}
