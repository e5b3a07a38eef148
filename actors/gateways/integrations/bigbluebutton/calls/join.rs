//! The call `join`: a token for the meeting page. It stores no session, and asks no room.

use super::Answer;
use crate::bigbluebutton::auditor::Change;
use crate::bigbluebutton::erasure::account;
use crate::bigbluebutton::failure::Failure;
use crate::bigbluebutton::meeting::Meeting;
use crate::bigbluebutton::request::{Request, is_same};
use crate::bigbluebutton::restrictions::GuestPolicy;
use crate::bigbluebutton::room::DEVICE_SEPARATOR;
use crate::bigbluebutton::service::{BigBlueButton, now_ms};
use crate::bigbluebutton::settings::random_key;
use crate::bigbluebutton::xml::Xml;
use crate::{AVATAR_ATTRIBUTE, web_address};
use serde_json::{Value, json};
use starling_protocol::token::{Claims, VideoGrants, sign_claims};

/// Validity of a token. The end of its meeting makes it useless earlier.
const TOKEN_SECONDS: i64 = 24 * 3_600;

impl BigBlueButton {
    pub(super) async fn join(&self, request: &Request) -> Result<Answer, Failure> {
        let redirects = request.flag("redirect")? != Some(false);
        let back = ["errorRedirectUrl", "logoutURL"].iter().find_map(|name| web_address(request.get(name)?));
        match (self.invite(request, redirects).await, back) {
            (Ok((url, _)), _) if redirects => Ok(Answer::Redirect(url)),
            (Ok((url, xml)), _) => Ok(xml.text("url", url).into()),
            (Err(failure), Some(mut back)) if redirects && !failure.is_temporary() => {
                let errors = json!([{ "key": failure.key, "message": failure.message }]);
                back.query_pairs_mut().append_pair("errors", &errors.to_string());
                Ok(Answer::Redirect(back.into()))
            }
            (Err(failure), _) => Err(failure),
        }
    }

    /// The address of the page, and the rest of the answer.
    async fn invite(&self, request: &Request, redirects: bool) -> Result<(String, Xml), Failure> {
        let unknown = || Failure::new("invalidMeetingIdentifier", "the meeting has ended, or has not been started");
        let meeting = self.find(request).await?.ok_or_else(unknown)?;
        if request.get("createTime").is_some_and(|time| time != meeting.origin.created_ms.to_string()) {
            return Err(Failure::new("mismatchCreateTimeParam", "this link belongs to an earlier meeting"));
        }

        let (mut claims, waits) = claims(&meeting, request, now_ms())?;
        let limits = self.options.limits.get();
        let keys = self.options.keys.get();
        limits.check_name(&claims.name).map_err(|error| Failure::invalid(format!("fullName: {error}")))?;
        limits.check_identity(&claims.sub).map_err(|error| Failure::invalid(format!("userID: {error}")))?;

        let (key, secret) = keys.first().ok_or_else(|| Failure::unavailable("the node has no API key"))?;
        claims.iss = key.into();
        let mut with_page = json!(claims);
        with_page["page"] = page(&meeting, request, claims.video.room_admin)?;

        let token = sign_claims(&with_page, key, secret).map_err(Failure::unavailable)?;
        if claims.video.room_admin {
            self.audit(request, &meeting, Change::ModeratorJoined(request.get("userID").unwrap_or(&claims.sub)));
            // Without a redirect, the application may keep the link for later.
            if redirects {
                self.expect_moderator(&meeting).await;
            }
        }

        let xml = Xml::default()
            .message("successfullyJoined", "open url to join")
            .text("meeting_id", &meeting.id)
            .text("user_id", &claims.sub)
            .text("auth_token", &token)
            .text("session_token", &token)
            .text("guestStatus", if waits { "WAIT" } else { "ALLOW" });

        // A fragment reaches no server and no log.
        Ok((format!("{}/meet#token={token}", request.base_url), xml))
    }
}

fn is_moderator(meeting: &Meeting, request: &Request) -> Result<bool, Failure> {
    let password = request.get("password").unwrap_or_default();
    match request.get("role").map(str::to_ascii_uppercase).as_deref() {
        Some("MODERATOR") => Ok(true),
        Some("VIEWER") => Ok(false),
        _ if is_same(password, &meeting.settings().moderator_password) => Ok(true),
        _ if is_same(password, &meeting.settings().viewer_password) => Ok(false),
        _ => Err(Failure::new(
            "invalidPassword",
            "join needs the role MODERATOR or VIEWER, or a password of the meeting",
        )),
    }
}

/// The claims of a participant, and whether the participant will wait.
fn claims(meeting: &Meeting, request: &Request, now_ms: i64) -> Result<(Claims, bool), Failure> {
    let settings = meeting.settings();
    let is_moderator = is_moderator(meeting, request)?;
    let (waits, invited) = match (settings.restrictions.guests, request.flag("guest")?) {
        _ if is_moderator => (false, false),
        (GuestPolicy::AlwaysAccept, _) | (GuestPolicy::AlwaysDeny, Some(false)) => (false, false),
        (GuestPolicy::AlwaysDeny, _) => return Err(Failure::new("guestDeniedAccess", "this meeting admits no guests")),
        (_, Some(false)) | (GuestPolicy::AlwaysAcceptAuth, None) => (false, true),
        _ => (true, false),
    };

    let video = VideoGrants {
        room_record: is_moderator && settings.moderators_record,
        invited,
        ..VideoGrants::of_meeting_page(meeting.room(), is_moderator)
    };

    let device = &random_key()[..12];
    let avatar = request.get("avatarURL").and_then(web_address).map(|url| (AVATAR_ATTRIBUTE.to_owned(), url.into()));
    let now_s = now_ms / 1_000;
    let claims = Claims {
        sub: request
            .get("userID")
            .map_or_else(|| format!("w_{device}"), |id| format!("{id}{DEVICE_SEPARATOR}{device}"))
            .into(),
        account: request.get("userID").map(|id| account(&request.application, id)).unwrap_or_default(),
        issued_ms: now_ms,
        name: request.required("fullName")?.into(),
        attributes: avatar.into_iter().collect(),
        nbf: Some(now_s),
        exp: now_s + TOKEN_SECONDS,
        video,
        ..Claims::default()
    };
    Ok((claims, waits))
}

/// The claim that the meeting page reads.
fn page(meeting: &Meeting, request: &Request, is_moderator: bool) -> Result<Value, Failure> {
    let settings = meeting.settings();
    let mut hidden: Vec<&str> = settings.restrictions.hidden.iter().map(String::as_str).collect();
    hidden.extend(["invite", "live", "pause"]);
    hidden.extend((settings.restrictions.has_locked_layout && !is_moderator).then_some("view"));

    for (name, value, part) in [
        ("userdata-bbb_enable_video", false, "camera"),
        ("userdata-bbb_enable_screen_sharing", false, "screen"),
        ("userdata-bbb_force_listen_only", true, "mic"),
    ] {
        hidden.extend((request.flag(name)? == Some(value) && !(part == "mic" && is_moderator)).then_some(part));
    }

    Ok(json!({
        "title": meeting.origin.name,
        "returnUrl": request.address("logoutURL")?.or_else(|| settings.logout_url.clone()),
        "lang": request.get("userdata-bbb_override_default_locale").and_then(|locale| locale.get(..2)),
        "mic": !settings.mutes_on_start && !hidden.contains(&"mic"),
        "camera": request.is_on("userdata-bbb_auto_share_webcam")? && !hidden.contains(&"camera"),
        "hide": hidden,
        "recorded": settings.may_record,
        "managed": true,
    }))
}
