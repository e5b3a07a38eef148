//! The destination of a live stream. Its URL contains the stream key, so only a shortened form is ever shown.

use std::fmt;
use std::str::FromStr;
use url::{Host, Url};

const URL_BYTES_MAX: usize = 2_048;
/// Keys of at least this length are shown with three characters of each end, as in LiveKit.
const RECOGNISABLE_KEY_MIN: usize = 16;
/// LiveKit's short forms, and the servers that they stand for.
const PLATFORMS: [(&str, &str); 2] = [
    ("twitch://", "rtmps://ingest.global-contribute.live-video.net/app/"),
    ("mux://", "rtmps://global-live.mux.com/app/"),
];
/// Parameters of an SRT caller, with their names in ffmpeg.
const SRT_OPTIONS: [(&str, &str); 4] =
    [("streamid", "-srt_streamid"), ("passphrase", "-passphrase"), ("pbkeylen", "-pbkeylen"), ("latency", "-latency")];

/// A checked URL.
#[derive(Clone, PartialEq, Eq)]
pub struct StreamUrl {
    text: String,
    /// The server's name or address.
    pub host: String,
    /// Its port.
    pub port: u16,
    /// The protocol and its parameters.
    pub target: Target,
}

/// How a server receives a stream.
#[derive(Clone, PartialEq, Eq)]
#[expect(missing_debug_implementations, reason = "it contains the key")]
pub enum Target {
    /// RTMP.
    Rtmp {
        /// Whether it is RTMPS.
        has_tls: bool,
        /// The URL without the key.
        server_url: String,
        /// The path before the key.
        application: String,
        /// The last part of the path, with the query.
        key: String,
    },
    /// SRT as a caller, with options of ffmpeg and their values.
    Srt(Vec<(&'static str, String)>),
}

/// A URL cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid stream URL {url}: {why}")]
pub struct StreamUrlError {
    url: String,
    why: &'static str,
}

impl StreamUrl {
    /// The URL as it was given, with its key.
    #[must_use]
    pub fn reveal(&self) -> &str {
        &self.text
    }

    fn parse(text: &str) -> Result<Self, &'static str> {
        if text.len() > URL_BYTES_MAX {
            return Err("it has more than 2,048 bytes");
        }

        let given = text;
        let text = without_live_flag(text);
        if text.contains(|letter: char| letter.is_whitespace() || letter.is_control()) {
            return Err("it contains white space");
        }

        let expand = |(short, server): &(&str, &str)| Some(format!("{server}{}", text.strip_prefix(short)?));
        let whole = PLATFORMS.iter().find_map(expand).unwrap_or_else(|| text.to_owned());
        let url = Url::parse(&whole).map_err(|error| {
            if error == url::ParseError::InvalidPort { "its port is not from 0 to 65535" } else { "it is no URL" }
        })?;

        // Keys are passed on as they are: the parser would escape some characters, and end at `#`.
        let (server, rest) = split_server(&whole);
        let (target, port) = match url.scheme() {
            "srt" => (srt_target(rest)?, url.port().ok_or("it has no port")?),
            "rtmp" => (rtmp_target(server, rest, false)?, url.port().unwrap_or(1935)),
            "rtmps" => (rtmp_target(server, rest, true)?, url.port().unwrap_or(443)),
            _ => return Err("only rtmp, rtmps, srt, twitch and mux are supported"),
        };

        if server.contains('@') {
            return Err("a user name and password are not supported");
        }

        let host = match url.host().ok_or("it has no server")? {
            Host::Ipv6(address) => address.to_string(),
            host => host.to_string(),
        };
        Ok(Self { text: given.to_owned(), host, port, target })
    }
}

impl FromStr for StreamUrl {
    type Err = StreamUrlError;

    fn from_str(text: &str) -> Result<Self, StreamUrlError> {
        Self::parse(text).map_err(|why| StreamUrlError { url: hide_key(text), why })
    }
}

impl fmt::Debug for StreamUrl {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&hide_key(&self.text))
    }
}

/// LiveKit accepts this option of librtmp after an RTMP URL. Every stream here is live.
fn without_live_flag(url: &str) -> &str {
    if url.starts_with("rtmp") { url.strip_suffix(" live=1").unwrap_or(url) } else { url }
}

/// Scheme and server, and the rest.
fn split_server(url: &str) -> (&str, &str) {
    let start = url.find("://").map_or(0, |at| at + 3);
    url.split_at(url[start..].find(['/', '?', '#']).map_or(url.len(), |at| start + at))
}

fn rtmp_target(server: &str, rest: &str, has_tls: bool) -> Result<Target, &'static str> {
    let path = rest.split('?').next().and_then(|path| path.strip_prefix('/')).unwrap_or_default();
    // In YouTube's backup address, the query belongs to the application.
    let path = if path.contains('/') || path.is_empty() { path } else { &rest[1..] };
    let parts = path.rsplit_once('/').filter(|(application, key)| !application.is_empty() && !key.is_empty());
    let (application, _) = parts.ok_or("expected rtmp://SERVER/APPLICATION/KEY")?;
    let server_url = format!("{server}/{application}");
    let key = rest[application.len() + 2..].to_owned();
    Ok(Target::Rtmp { has_tls, server_url, application: application.to_owned(), key })
}

fn srt_target(rest: &str) -> Result<Target, &'static str> {
    let rest = rest.strip_prefix('/').unwrap_or(rest);
    let query = rest.strip_prefix('?').or(rest.is_empty().then_some("")).ok_or("SRT has no path; use ?streamid=")?;

    // A plus sign is no space here.
    let query = query.replace('+', "%2B");
    let parameters =
        url::form_urlencoded::parse(query.as_bytes()).filter(|(name, value)| name != "mode" || value != "caller");

    let option = |(name, value): (std::borrow::Cow<'_, str>, std::borrow::Cow<'_, str>)| {
        let known = SRT_OPTIONS.iter().find(|(known, _)| *known == name);
        let (_, option) = known.ok_or("SRT takes only streamid, passphrase, pbkeylen, latency and mode=caller")?;
        match (&*name, &*value) {
            ("passphrase", value) if !(10..80).contains(&value.len()) => Err("a passphrase has 10 to 79 characters"),
            ("pbkeylen", "16" | "24" | "32") => Ok((*option, value.into_owned())),
            ("pbkeylen", _) => Err("pbkeylen is 16, 24 or 32"),
            ("latency", ms) => {
                let ms: u16 = ms.parse().map_err(|_| "latency is in milliseconds, up to 65,535")?;
                Ok((*option, (u32::from(ms) * 1_000).to_string()))
            }
            _ if value.contains('\0') => Err("it contains a null character"),
            _ => Ok((*option, value.into_owned())),
        }
    };
    parameters.map(option).collect::<Result<_, _>>().map(Target::Srt)
}

/// A URL without its key, also an invalid one. All that follows the first folder counts as the key.
#[must_use]
pub fn hide_key(url: &str) -> String {
    let url = without_live_flag(url);
    let (server, rest) = split_server(url);
    let (shown, key) = match server.split_once("://") {
        Some((scheme @ ("rtmp" | "rtmps" | "srt"), server)) => {
            let folder = rest.get(1..).and_then(|path| path.find(['/', '?']).filter(|at| path[*at..].starts_with('/')));
            let folder = if scheme != "srt" && rest.starts_with('/') { folder } else { None };
            let (folder, key) = rest.split_at(folder.map_or(1, |at| at + 2).min(rest.len()));
            (format!("{scheme}://{}{folder}", server.rsplit('@').next().unwrap_or_default()), key)
        }
        Some((scheme, _)) if scheme.len() <= 8 => (format!("{scheme}://"), &url[scheme.len() + 3..]),
        _ => (String::new(), url),
    };

    let is_hidden = key.starts_with('{') && key.ends_with('}') && key.contains("...") && key.len() <= 11;
    match key {
        _ if key.is_empty() || is_hidden => format!("{shown}{key}"),
        _ if key.len() >= RECOGNISABLE_KEY_MIN
            && key.bytes().all(|byte| byte.is_ascii_graphic())
            && !url.starts_with("srt") =>
        {
            format!("{shown}{{{}...{}}}", &key[..3], &key[key.len() - 3..])
        }
        _ => format!("{shown}{{...}}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn parts(url: &str) -> String {
        let StreamUrl { host, port, target, .. } = url.parse().unwrap();
        match target {
            Target::Rtmp { has_tls, application, key, .. } => format!("{host} {port} {has_tls} {application} {key}"),
            Target::Srt(options) => format!("{host} {port} {options:?}"),
        }
    }

    #[test]
    fn urls_of_the_platforms_are_understood() {
        assert_eq!(parts("rtmp://a.rtmp.youtube.com/live2/ab-cd"), "a.rtmp.youtube.com 1935 false live2 ab-cd");
        assert_eq!(parts("rtmps://[::1]:8/rtmp/x/FB-1?s_bl=1&a=b/c#"), "::1 8 true rtmp/x FB-1?s_bl=1&a=b/c#");
        assert_eq!(parts("rtmp://h/live2?backup=1/ab-cd"), "h 1935 false live2?backup=1 ab-cd");
        assert_eq!(parts("rtmp://h/app/key live=1"), "h 1935 false app key");
        assert_eq!(parts("mux://key"), "global-live.mux.com 443 true app key");
        let srt = r##"h 9 [("-srt_streamid", "#!::r=a+b/c"), ("-latency", "200000")]"##;
        assert_eq!(parts("srt://h:9?streamid=#!::r=a+b%2Fc&mode=caller&latency=200"), srt);
    }

    #[test]
    fn other_urls_are_refused_without_their_key() {
        for (url, why) in [
            ("file:///etc/HIDDEN", "only rtmp"),
            ("-i HIDDEN", "white space"),
            ("HIDDEN", "no URL"),
            ("rtmp://h/HIDDEN", "APPLICATION/KEY"),
            ("rtmp://u:HIDDEN@h/a/k", "password"),
            ("srt://h?streamid=HIDDEN", "no port"),
            ("srt://h:1?mode=listener&streamid=HIDDEN", "mode=caller"),
            ("srt://h:1?passphrase=HIDDEN", "10 to 79"),
        ] {
            let error = url.parse::<StreamUrl>().unwrap_err().to_string();
            assert!(error.contains(why) && !error.contains("HIDDEN"), "{error}");
        }
    }

    #[test]
    fn long_keys_stay_recognisable() {
        assert_eq!(hide_key("rtmp://h/live2/abcd-efgh-ijkl-mnop"), "rtmp://h/live2/{abc...nop}");
        assert_eq!(hide_key("twitch://live_123456789_abc"), "twitch://{liv...abc}");
        assert_eq!(hide_key("srt://h:1?streamid=a/b&passphrase=0123456789"), "srt://h:1?{...}");
    }

    proptest! {
        #[test]
        fn hiding_twice_changes_nothing(url in "(rtmp|srt|mux|x)://[a-cé/?#:@]{0,30}") {
            let _ = url.parse::<StreamUrl>();
            prop_assert_eq!(hide_key(&hide_key(&url)), hide_key(&url));
        }
    }
}
