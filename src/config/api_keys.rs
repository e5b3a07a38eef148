//! The API keys of flags, variables and the key file, and the secrets for TURN servers, the certificate authority and the
//! OpenID Connect provider.

use super::Config;
use super::load::Sources;
use super::load_error::LoadError;
use super::text::read_file;
use super::typed;
use super::yaml::{self, Place};
use starling_protocol::keys::{KeyRing, Secret};
use std::collections::BTreeMap;
use std::path::Path;

/// Adds the API keys of `--keys`, or of `LIVEKIT_KEYS` if the file has none, and those of the key file.
pub(super) fn add_keys(sources: &Sources, config: &mut Config, errors: &mut Vec<LoadError>) {
    let mut read = |text: &str, from: &str| {
        api_keys(text, from).unwrap_or_else(|error| {
            errors.push(error);
            KeyRing::default()
        })
    };

    match (&sources.keys, sources.environment.get("LIVEKIT_KEYS")) {
        (Some(text), _) => config.keys = read(text, "--keys"),
        (None, Some(text)) if config.keys.is_empty() => config.keys = read(text, "variable LIVEKIT_KEYS"),
        _ => {}
    }

    if !config.key_file.is_empty() {
        config.key_file = expand(&config.key_file, &sources.environment);
        match read_key_file(&config.key_file).and_then(|text| api_keys(&text, &config.key_file)) {
            // As in LiveKit, the secrets of the file replace others.
            Ok(keys) => config.keys.extend(keys),
            Err(error) => errors.push(error),
        }
    }
}

/// Reads the file of `meetings.openid.client_secret_file`.
///
/// # Errors
/// [`LoadError`] naming the file.
pub(super) fn read_client_secret(sources: &Sources, config: &mut Config) -> Result<(), LoadError> {
    let openid = &mut config.meetings.openid;
    // A secret in two places is an invalid setting.
    if !openid.client_secret_file.is_empty() && openid.client_secret.is_empty() {
        let file = expand(&openid.client_secret_file, &sources.environment);
        openid.client_secret = Secret::new(read_key_file(&file)?.trim());
        openid.client_secret_file.clear();
    }
    Ok(())
}

/// Reads the file of `tls.eab_hmac_key_file`.
///
/// # Errors
/// [`LoadError`] naming the file.
pub(super) fn read_eab_key(sources: &Sources, config: &mut Config) -> Result<(), LoadError> {
    let tls = &mut config.tls;
    // A key in two places is an invalid setting.
    if !tls.eab_hmac_key_file.is_empty() && tls.eab_hmac_key.is_empty() {
        tls.eab_hmac_key = Secret::new(read_key_file(&expand(&tls.eab_hmac_key_file, &sources.environment))?.trim());
        tls.eab_hmac_key_file.clear();
    }
    Ok(())
}

/// Reads the files of `rtc.turn_servers[].secret_file`. As in LiveKit, a `secret` beside the file counts instead.
///
/// # Errors
/// [`LoadError`] naming the file.
pub(super) fn read_turn_secrets(sources: &Sources, config: &mut Config) -> Result<(), LoadError> {
    let servers = config.rtc.turn_servers.iter_mut();
    for server in servers.filter(|server| !server.secret_file.is_empty() && server.secret.is_empty()) {
        server.secret = Secret::new(read_key_file(&expand(&server.secret_file, &sources.environment))?.trim());
    }
    Ok(())
}

/// Parses `key: secret` lines, or a YAML map in braces.
fn api_keys(text: &str, from: &str) -> Result<KeyRing, LoadError> {
    let failed = |source| LoadError::Keys { from: from.to_owned(), source };
    if !text.trim_start().starts_with('{') {
        return KeyRing::parse(text).map_err(failed);
    }
    let place = Place::Source(from.to_owned());
    let node = yaml::parse(text).map_err(|source| LoadError::Syntax { place: place.clone(), source })?;
    let keys: KeyRing = typed::from_node(&node.moved_to(&place)).map_err(LoadError::Value)?;
    keys.validate().map_err(failed)?;
    Ok(keys)
}

/// Reads a file with API keys, to which other users must have no access.
fn read_key_file(path: &str) -> Result<String, LoadError> {
    use std::os::unix::fs::PermissionsExt;
    let metadata = std::fs::metadata(path).map_err(|source| LoadError::Read { path: path.to_owned(), source })?;
    let mode = metadata.permissions().mode() & 0o777;
    if mode & 0o007 != 0 {
        return Err(LoadError::KeyFileMode { path: path.to_owned(), mode });
    }
    read_file(Path::new(path))
}

/// Replaces `~`, `$NAME` and `${NAME}` in the path of a key file, as LiveKit does. Unknown names stay as they are.
fn expand(path: &str, environment: &BTreeMap<String, String>) -> String {
    let home = environment.get("HOME");
    let path = match (path.strip_prefix('~'), home) {
        (Some(rest), Some(home)) if rest.is_empty() || rest.starts_with('/') => format!("{home}{rest}"),
        _ => path.to_owned(),
    };

    let mut parts = path.split('$');
    let mut expanded = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let is_part_of_name = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
        let (name, rest) = match part.strip_prefix('{').and_then(|part| part.split_once('}')) {
            Some(braced) => braced,
            None => part.split_at(part.find(|letter| !is_part_of_name(letter)).unwrap_or(part.len())),
        };
        match environment.get(name) {
            Some(value) => expanded.extend([value, rest]),
            None => expanded.extend(["$", part]),
        }
    }

    expanded
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_may_have_variables_and_the_home_directory() {
        let environment = [("HOME", "/home/ada"), ("KEYS", "/run/keys")];
        let environment = environment.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        let cases = [
            ("~/keys.yaml", "/home/ada/keys.yaml"),
            ("$KEYS/a.yaml", "/run/keys/a.yaml"),
            ("${KEYS}/$HOME.yaml", "/run/keys//home/ada.yaml"),
            ("/run/$OTHER/~a", "/run/$OTHER/~a"),
        ];

        for (path, expected) in cases {
            assert_eq!(expand(path, &environment), expected);
        }
    }
}
