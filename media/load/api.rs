//! Requests to the servers under test: LiveKit's room service, and the members of a Starling cluster.

use crate::error::Error;
use crate::figures::NodeCpu;
use reqwest::{Client, RequestBuilder, StatusCode, Url};
use serde_json::Value;
use starling_crowd::Entrances;
use starling_protocol::keys::Secret;
use starling_protocol::livekit::{DeleteRoomRequest, ListRoomsResponse, Room};
use starling_protocol::token::{Claims, VideoGrants, sign};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Time limit of a request to one URL.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Validity of a request's token; it allows for clocks that differ.
const TOKEN_TIME: Duration = Duration::from_secs(600);
const RESPONSE_BYTES_MAX: usize = 64 << 20;
/// Characters of a refusal that are shown.
const REFUSAL_CHARS_MAX: usize = 200;
const LIST_ROOMS: &str = "/twirp/livekit.RoomService/ListRooms";

/// The URLs of a cluster, and an API key.
#[derive(Clone, Debug)]
pub struct Access {
    pub(crate) entrances: Arc<Entrances>,
    pub(crate) key: String,
    pub(crate) secret: Secret,
}

impl Access {
    /// Connects to nothing yet.
    ///
    /// # Errors
    /// [`Error::Flag`] for a URL that is not one of a server.
    pub fn new(urls: &[String], key: String, secret: Secret) -> Result<Self, Error> {
        let urls = urls.iter().map(|url| http_url("--url", url)).collect::<Result<_, _>>()?;
        let tls = Arc::new(starling_http_client::tls_client());
        Ok(Self { entrances: Arc::new(Entrances::new(urls, Some(tls))), key, secret })
    }

    /// Signs claims that expire after `valid`.
    #[expect(clippy::disallowed_methods, reason = "tokens carry the wall clock")]
    pub(crate) fn sign(&self, claims: Claims, valid: Duration) -> Result<String, Error> {
        let exp = (SystemTime::now() + valid).duration_since(UNIX_EPOCH).unwrap_or_default().as_secs().cast_signed();
        Ok(sign(&Claims { exp, ..claims }, &self.key, &self.secret)?)
    }
}

/// The URL with the scheme of HTTP, and without a slash at its end.
pub(crate) fn http_url(flag: &str, text: &str) -> Result<String, Error> {
    let text = text.strip_prefix("ws").map_or_else(|| text.to_owned(), |rest| format!("http{rest}"));
    let is_plain = |url: &Url| {
        url.username().is_empty() && url.password().is_none() && url.query().is_none() && url.fragment().is_none()
    };
    let url = Url::parse(&text).ok().filter(|url| ["http", "https"].contains(&url.scheme()) && is_plain(url));

    // The text is not repeated: it may contain a password or a token.
    let wrong = || {
        Error::Flag(format!("{flag} must begin with http://, https://, ws:// or wss://, and have no user and no query"))
    };
    url.map(|url| url.as_str().trim_end_matches('/').to_owned()).ok_or_else(wrong)
}

/// A failed request.
#[derive(Debug)]
pub(crate) struct Failure {
    status: Option<StatusCode>,
    text: String,
}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Self {
        Self::Request(failure.text)
    }
}

/// Client of the APIs. It uses one URL until that fails.
#[derive(Debug)]
pub(crate) struct Api {
    access: Access,
    http: Client,
    current: AtomicUsize,
}

impl Api {
    pub(crate) fn new(access: Access) -> Result<Self, Error> {
        // The people's WebSockets and media use no proxy either.
        let http =
            starling_http_client::http_client().no_proxy().redirect(reqwest::redirect::Policy::none()).timeout(TIMEOUT);
        let http = http.build().map_err(|error| Error::Request(format!("cannot create an HTTP client: {error}")))?;
        Ok(Self { access, http, current: AtomicUsize::new(0) })
    }

    /// The rooms, as one URL lists them; or as any, without one.
    pub(crate) async fn rooms(&self, url: Option<&str>) -> Result<Vec<Room>, Error> {
        let body = match url {
            Some(url) => self.request(url, LIST_ROOMS, Some(&[])).await,
            None => self.request_any(LIST_ROOMS, Some(&[])).await,
        }?;
        let wrong = |_| Error::Request(format!("{} is not LiveKit's room service", url.unwrap_or("the server")));
        Ok(<ListRoomsResponse as prost::Message>::decode(&body[..]).map_err(wrong)?.rooms)
    }

    /// Deletes a room, unless it has gone.
    pub(crate) async fn delete_room(&self, room: String) -> Result<(), Error> {
        let request = prost::Message::encode_to_vec(&DeleteRoomRequest { room });
        match self.request_any("/twirp/livekit.RoomService/DeleteRoom", Some(&request)).await {
            Err(failure) if failure.status != Some(StatusCode::NOT_FOUND) => Err(failure.into()),
            _ => Ok(()),
        }
    }

    /// The CPU of Starling's nodes. Their URLs become the fallback for the given ones.
    pub(crate) async fn members(&self) -> Result<Vec<NodeCpu>, Error> {
        let body = self.request_any("/admin/api/v1/cluster", None).await?;
        let cluster: Value = serde_json::from_slice(&body).unwrap_or_default();
        let members =
            cluster["members"].as_array().ok_or_else(|| Error::Request("the server has no admin API".into()))?;
        let serving = members.iter().filter(|member| member["state"] == "serving");
        self.access
            .entrances
            .set_named(serving.filter_map(|member| http_url("", member["http"].as_str()?).ok()).collect());

        let cores = |part: &Value| Some(part["cpu_millicores"].as_f64()? / 1_000.0);
        let node = |member: &Value| {
            Some(NodeCpu {
                name: member["node_id"].as_str()?.into(),
                cores: cores(&member["load"])?,
                capacity: cores(&member["capacity"]),
            })
        };

        Ok(members
            .iter()
            .filter(|member| member["state"] != "dead" && member["state"] != "left")
            .filter_map(node)
            .collect())
    }

    /// The body of a page, which is requested without a token.
    pub(crate) async fn page(&self, url: &str) -> Result<Vec<u8>, Error> {
        Ok(send(url, self.http.get(url)).await?)
    }

    async fn request_any(&self, path: &str, body: Option<&[u8]>) -> Result<Vec<u8>, Failure> {
        let first = self.current.load(Ordering::Relaxed);
        let mut result = Err(Failure { status: None, text: "no --url".into() });
        for (index, url) in self.access.entrances.in_turn(first).iter().enumerate() {
            result = self.request(url, path, body).await;
            if !result.as_ref().is_err_and(|failure| failure.status.is_none_or(|status| status.is_server_error())) {
                self.current.store(first + index, Ordering::Relaxed);
                break;
            }
        }

        result
    }

    async fn request(&self, url: &str, path: &str, body: Option<&[u8]>) -> Result<Vec<u8>, Failure> {
        let video = VideoGrants { room_list: true, room_create: true, ..VideoGrants::default() };
        let claims = Claims { sub: "load-test".into(), admin: "viewer".into(), video, ..Claims::default() };
        let token =
            self.access.sign(claims, TOKEN_TIME).map_err(|error| Failure { status: None, text: error.to_string() })?;
        let address = format!("{url}{path}");
        let request = match body {
            Some(body) => self.http.post(&address).header("content-type", "application/protobuf").body(body.to_vec()),
            None => self.http.get(&address),
        };

        send(&address, request.bearer_auth(token)).await
    }
}

async fn send(url: &str, request: RequestBuilder) -> Result<Vec<u8>, Failure> {
    let failed = |error: reqwest::Error| {
        let cause = std::iter::successors(Some(&error as &dyn std::error::Error), |error| error.source()).last();
        Failure { status: None, text: format!("no answer from {url}: {}", cause.unwrap_or(&error)) }
    };

    let mut response = request.send().await.map_err(failed)?;
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(failed)? {
        body.extend_from_slice(&chunk);
        if body.len() > RESPONSE_BYTES_MAX {
            return Err(Failure { status: None, text: format!("the answer of {url} is longer than 64 MiB") });
        }
    }

    let status = response.status();
    if status.is_success() {
        return Ok(body);
    }

    let text: String =
        String::from_utf8_lossy(&body).chars().filter(|letter| !letter.is_control()).take(REFUSAL_CHARS_MAX).collect();
    let hint = if status == StatusCode::UNAUTHORIZED { " (check the API key and its secret)" } else { "" };
    Err(Failure { status: Some(status), text: format!("{url} answered {}: {text}{hint}", status.as_u16()) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_of_websockets_and_of_http_are_accepted() {
        for (text, url) in
            [("ws://a:1/", "http://a:1"), ("wss://a/b", "https://a/b"), ("https://[::1]:2", "https://[::1]:2")]
        {
            assert_eq!(http_url("--url", text).unwrap(), url);
        }
        for text in ["a:7880", "ftp://a", "ws://", "ws://u:hidden@a", "ws://a?token=hidden"] {
            assert!(!http_url("--url", text).unwrap_err().to_string().contains("hidden"));
        }
    }
}
