//! State of the meeting page's routes, and the purposes of their keys.

use super::embed_origins::EmbedOrigins;
use super::languages::Languages;
use super::retention::Retention;
use super::running_streams::RunningStreams;
use crate::config::{Config, Logo, Meetings};
use starling_openid::Provider;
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
            offers_check: config.meetings.connection_check || config.development,
            retention: Retention::new(config),
            streams: RunningStreams::default(),
            stored: OnceLock::new(),
            provider: Provider::new(config.meetings.openid.settings()),
            public_url: config.public_url().unwrap_or_default(),
            embed_origins: EmbedOrigins::new(config),
            config: config.meetings.clone(),
        }
    }
}
