//! `starling token create`: a signed token from flags, as `lk token create` makes it.

use crate::commands::cli::TokenCreate;
use crate::commands::key_flags::NoKey;
use starling_protocol::token::{Claims, VideoGrants, sign};

/// Values of `--can-publish-source`.
const SOURCES: [&str; 4] = ["camera", "microphone", "screen_share", "screen_share_audio"];

/// Reason why no token is created.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TokenCommandError {
    #[error(transparent)]
    NoKey(#[from] NoKey),
    #[error("--identity is required to join a room")]
    NoIdentity,
    #[error("the token grants nothing: use --room, --create, --list, --record, --admin-role or --grant")]
    NoGrant,
    #[error("--attribute {0} must have the form KEY=VALUE")]
    Attribute(String),
    #[error("--can-publish-source {0} must be camera, microphone, screen_share or screen_share_audio")]
    Source(String),
    #[error("--grant {text} is not valid JSON for the `video` claim: {source}")]
    Grant { text: String, source: serde_json::Error },
    #[error(transparent)]
    Sign(#[from] starling_protocol::token::SignError),
}

/// Creates the token at the time `now_s`, seconds since the epoch.
pub(crate) fn create(arguments: &TokenCreate, now_s: i64) -> Result<String, TokenCommandError> {
    let (key, secret) = arguments.key.pair()?.ok_or(NoKey)?;
    Ok(sign(&claims(arguments, now_s)?, &key, &secret)?)
}

fn claims(arguments: &TokenCreate, now_s: i64) -> Result<Claims, TokenCommandError> {
    let video = grants(arguments)?;
    if video == VideoGrants::default() && arguments.admin_role.is_none() {
        return Err(TokenCommandError::NoGrant);
    }
    if video.room_join && arguments.identity.is_empty() {
        return Err(TokenCommandError::NoIdentity);
    }

    let pair = |text: &String| match text.split_once('=') {
        Some((key, value)) => Ok((key.to_owned(), value.to_owned())),
        None => Err(TokenCommandError::Attribute(text.clone())),
    };
    Ok(Claims {
        sub: arguments.identity.as_str().into(),
        name: arguments.name.clone(),
        metadata: arguments.metadata.clone(),
        attributes: arguments.attribute.iter().map(pair).collect::<Result<_, _>>()?,
        nbf: Some(now_s),
        exp: now_s.saturating_add(i64::try_from(arguments.ttl.as_secs()).unwrap_or(i64::MAX)),
        admin: arguments.admin_role.clone().unwrap_or_default(),
        video,
        ..Claims::default()
    })
}

/// Grants of the flags; those of `--grant` override the others.
fn grants(arguments: &TokenCreate) -> Result<VideoGrants, TokenCommandError> {
    if let Some(source) = arguments.can_publish_source.iter().find(|source| !SOURCES.contains(&source.as_str())) {
        return Err(TokenCommandError::Source(source.clone()));
    }

    let administers_only = arguments.admin && !arguments.join && arguments.identity.is_empty();
    let grants = VideoGrants {
        room_join: arguments.join || (!arguments.room.is_empty() && !administers_only),
        room: arguments.room.as_str().into(),
        room_admin: arguments.admin,
        room_create: arguments.create,
        room_list: arguments.list,
        room_record: arguments.record,
        can_publish: arguments.can_publish,
        can_publish_data: arguments.can_publish_data,
        can_subscribe: arguments.can_subscribe,
        can_update_own_metadata: arguments.can_update_own_metadata,
        can_publish_sources: arguments.can_publish_source.clone(),
        hidden: arguments.hidden,
        ..VideoGrants::default()
    };

    let mut merged = serde_json::to_value(&grants).unwrap_or_default();
    for text in &arguments.grant {
        let bad = |source| TokenCommandError::Grant { text: text.clone(), source };
        let more: serde_json::Map<String, serde_json::Value> = serde_json::from_str(text).map_err(bad)?;
        for (name, value) in more {
            merged[name] = value;
        }
        serde_json::from_value::<VideoGrants>(merged.clone()).map_err(bad)?;
    }

    Ok(serde_json::from_value(merged).unwrap_or(grants))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::cli::{Cli, Command, TokenCommand};
    use clap::Parser;
    use starling_protocol::keys::KeyRing;
    use starling_protocol::token::verify;

    const NOW: i64 = 1_800_000_000;

    fn created(flags: &str) -> Result<Claims, String> {
        let arguments = "starling token create".split(' ').chain(flags.split_whitespace());
        let cli = Cli::try_parse_from(arguments).map_err(|error| error.to_string())?;
        let Some(Command::Token { command: TokenCommand::Create(arguments) }) = cli.command else { panic!("command") };
        let token = create(&arguments, NOW).map_err(|error| error.to_string())?;
        verify(&token, &KeyRing::single("devkey", "secret"), NOW).map_err(|error| error.to_string())
    }

    #[test]
    fn token_has_the_claims_of_the_flags() {
        let claims = created(
            "--dev --room r -i me --name N --ttl 1h --metadata m --attribute k=v --can-publish=false --hidden \
             --can-publish-source camera --grant {\"recorder\":true}",
        )
        .expect("token");
        assert_eq!((claims.identity().as_str(), claims.name.as_str(), claims.exp), ("me", "N", NOW + 3_600));
        assert_eq!(claims.attributes.get("k").map(String::as_str), Some("v"));

        let video = claims.video;
        assert!(video.room_join && video.hidden && video.recorder && !video.room_admin);
        assert_eq!((video.room.as_str(), video.can_publish), ("r", Some(false)));
        assert_eq!(video.can_publish_sources, ["camera"]);
    }

    #[test]
    fn room_admin_token_needs_no_identity() {
        let claims = created("--dev --room r --admin").expect("token");
        assert!(claims.video.room_admin && !claims.video.room_join);
    }

    #[test]
    fn invalid_flags_are_named_in_the_error() {
        let cases = [
            ("--room r -i me", "no API key"),
            ("--dev --room r", "--identity is required"),
            ("--dev -i me", "grants nothing"),
            ("--dev --room r -i me --attribute k", "--attribute k must have the form KEY=VALUE"),
            ("--dev --room r -i me --can-publish-source eye", "--can-publish-source eye"),
            ("--dev --room r -i me --grant {", "--grant {"),
            ("--dev --room r -i me --ttl long", "is not a duration"),
        ];

        for (flags, expected) in cases {
            let message = created(flags).expect_err(flags);
            assert!(message.contains(expected), "{flags}: {message}");
        }
    }
}
