//! The settings of a meeting, from the parameters of `create`.

use super::failure::Failure;
use super::request::Request;
use super::restrictions::Restrictions;
use rand::distr::{Alphanumeric, SampleString};
use serde::{Deserialize, Serialize};

/// Longest time for which an empty meeting stays.
const EMPTY_MINUTES_MAX: u32 = 24 * 60;

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Settings {
    /// URL of the cluster, as the application has called it.
    pub(super) base_url: String,
    pub(super) viewer_password: String,
    pub(super) moderator_password: String,
    pub(super) voice_bridge: String,
    /// Empty for a meeting without dial-in.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(super) dial_number: String,
    pub(super) logout_url: Option<String>,
    /// Plain texts for everybody, and for moderators.
    pub(super) welcome: Vec<String>,
    pub(super) moderator_welcome: Vec<String>,
    pub(super) max_participants: u32,
    pub(super) mutes_on_start: bool,
    pub(super) restrictions: Restrictions,
    pub(super) may_record: bool,
    pub(super) records_at_once: bool,
    pub(super) moderators_record: bool,
    /// Minutes from the creation to the end; 0 = no limit.
    pub(super) duration_minutes: u32,
    /// Minutes after which the meeting ends: if nobody has joined, after the last person has left, and after the last moderator has.
    pub(super) unused_minutes: u32,
    pub(super) empty_minutes: u32,
    pub(super) unmoderated_minutes: Option<u32>,
    /// Receivers of the three callbacks.
    pub(super) end_urls: Vec<String>,
    pub(super) recording_urls: Vec<String>,
    pub(super) analytics_urls: Vec<String>,
}

impl Settings {
    /// `title` replaces its placeholder in the welcome messages.
    pub(super) fn read(request: &Request, title: &str) -> Result<Self, Failure> {
        let password = |name| request.get(name).map_or_else(random_key, str::to_owned);
        let texts = |names: &[&str]| -> Vec<String> {
            let texts = names.iter().filter_map(|name| request.get(name)).map(plain_text);
            texts.map(|text| text.replace("%%CONFNAME%%", title).chars().take(4_000).collect()).collect()
        };
        let expiry = |name, default| {
            let minutes = request.number(name)?.unwrap_or(default);
            Ok::<_, Failure>(if minutes == 0 { EMPTY_MINUTES_MAX } else { minutes.min(EMPTY_MINUTES_MAX) })
        };
        let may_record = request.is_on("record")?;
        let delay = request.number("endWhenNoModeratorDelayInMinutes")?;

        let settings = Self {
            base_url: request.base_url.clone(),
            viewer_password: password("attendeePW"),
            moderator_password: password("moderatorPW"),
            dial_number: String::new(),
            voice_bridge: request.get("voiceBridge").unwrap_or("0").into(),
            logout_url: request.address("logoutURL")?,
            welcome: texts(&["welcome", "bannerText"]),
            moderator_welcome: texts(&["moderatorOnlyMessage"]),
            max_participants: request.number("maxParticipants")?.unwrap_or(0),
            mutes_on_start: request.is_on("muteOnStart")?,
            restrictions: Restrictions::read(request)?,
            may_record,
            records_at_once: request.is_on("autoStartRecording")? && may_record,
            moderators_record: request.flag("allowStartStopRecording")? != Some(false) && may_record,
            duration_minutes: request.number("duration")?.unwrap_or(0),
            unused_minutes: expiry("meetingExpireIfNoUserJoinedInMinutes", 5)?,
            empty_minutes: expiry("meetingExpireWhenLastUserLeftInMinutes", 1)?,
            unmoderated_minutes: request.is_on("endWhenNoModerator")?.then_some(delay.unwrap_or(1)),
            end_urls: addresses(request, &["meta_endCallbackUrl", "meetingEndedURL"])?,
            recording_urls: addresses(
                request,
                &["meta_bbb-recording-ready-url", "meta_bn-recording-ready-url", "meta_canvas-recording-ready-url"],
            )?,
            analytics_urls: addresses(request, &["meta_analytics-callback-url"])?,
        };
        if settings.viewer_password == settings.moderator_password {
            return Err(Failure::invalid("attendeePW and moderatorPW must differ"));
        }

        Ok(settings)
    }

    pub(super) fn callback_urls(&self) -> impl Iterator<Item = &String> {
        self.end_urls.iter().chain(&self.recording_urls).chain(&self.analytics_urls)
    }
}

/// A secret with the length of a link.
pub(super) fn random_key() -> String {
    Alphanumeric.sample_string(&mut rand::rng(), 22)
}

/// The values of these parameters, in whatever case their names are written.
fn addresses(request: &Request, names: &[&str]) -> Result<Vec<String>, Failure> {
    let given = request.parameters.keys().filter(|key| names.iter().any(|name| name.eq_ignore_ascii_case(key)));
    given.filter_map(|name| request.address(name).transpose()).collect()
}

/// The text of some HTML, with its line breaks and the addresses of its links. Pages show the result as text.
#[must_use]
pub fn plain_text(html: &str) -> String {
    let mut parts = html.split('<');
    let mut text = parts.next().unwrap_or_default().to_owned();
    let mut link = None;
    for part in parts {
        let is_tag = part.starts_with(|first: char| first.is_ascii_alphabetic() || "/!".contains(first));
        let tagged = if is_tag { part.split_once('>') } else { None };
        let Some((tag, rest)) = tagged else {
            text.extend(["<", part]);
            continue;
        };

        match &*tag.trim_end_matches('/').split(' ').next().unwrap_or_default().to_ascii_lowercase() {
            "br" | "/p" | "/li" | "/div" => text.push('\n'),
            "a" => link = tag.split(['"', '\'']).find(|value| value.starts_with("http")),
            "/a" => text.extend(link.take().filter(|link| !text.ends_with(link)).map(|link| format!(" {link}"))),
            _ => {}
        }

        text.push_str(rest);
    }

    html_escape::decode_html_entities(&text.replace("&nbsp;", " ")).trim().into()
}
