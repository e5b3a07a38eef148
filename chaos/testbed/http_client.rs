//! HTTP requests to a node, each on a new connection, because the node may be another process by the next request.

use serde_json::Value;
use starling_protocol::token::{Claims, VideoGrants};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// Longest response, bytes.
const RESPONSE_BYTES_MAX: u64 = 64 << 20;
/// Expiry of operator tokens, seconds since the Unix epoch: far in the future, because scenarios change the clocks of
/// nodes.
const TOKEN_EXPIRY: i64 = 4_102_444_800;

/// Failed request.
#[derive(Debug, thiserror::Error)]
pub enum HttpError {
    /// No connection.
    #[error("the connection failed")]
    Socket(#[from] std::io::Error),
    /// No response within the timeout.
    #[error("no response within {0:?}")]
    Timeout(Duration),
    /// The response has another status than 200, or is not HTTP.
    #[error("status {status}: {text}")]
    Status {
        /// HTTP status; 0 if the response is not HTTP.
        status: u16,
        /// Body of the response.
        text: String,
    },
    /// The body is not JSON.
    #[error("the response is not JSON")]
    Json(#[from] serde_json::Error),
}

/// Sends a `GET`, or a `POST` if there is a body, as an operator; returns the body of the response.
///
/// # Errors
/// [`HttpError`] without a response with status 200 within the timeout.
pub async fn request(address: &str, path: &str, body: Option<&Value>, timeout: Duration) -> Result<String, HttpError> {
    let response = tokio::time::timeout(timeout, exchange(address, path, body))
        .await
        .map_err(|_| HttpError::Timeout(timeout))??;
    let (head, text) = response.split_once("\r\n\r\n").unwrap_or((&response, ""));
    let status = head.split(' ').nth(1).and_then(|status| status.parse().ok()).unwrap_or(0);
    if status == 200 { Ok(text.to_owned()) } else { Err(HttpError::Status { status, text: text.to_owned() }) }
}

/// Sends a `GET` to the admin API.
///
/// # Errors
/// [`HttpError`] as for [`request`], or if the response is not JSON.
pub async fn get_admin(address: &str, part: &str, timeout: Duration) -> Result<Value, HttpError> {
    Ok(serde_json::from_str(&request(address, &format!("/admin/api/v1/{part}"), None, timeout).await?)?)
}

/// Sends a `POST` to the admin API.
///
/// # Errors
/// [`HttpError`] as for [`request`], or if the response is not JSON.
pub async fn post_admin(address: &str, part: &str, body: &Value, timeout: Duration) -> Result<Value, HttpError> {
    Ok(serde_json::from_str(&request(address, &format!("/admin/api/v1/{part}"), Some(body), timeout).await?)?)
}

/// Calls a method of `livekit.RoomService`.
///
/// # Errors
/// [`HttpError`] as for [`request`], or if the response is not JSON.
pub async fn call_room_service(
    address: &str,
    method: &str,
    body: &Value,
    timeout: Duration,
) -> Result<Value, HttpError> {
    let path = format!("/twirp/livekit.RoomService/{method}");
    Ok(serde_json::from_str(&request(address, &path, Some(body), timeout).await?)?)
}

async fn exchange(address: &str, path: &str, body: Option<&Value>) -> std::io::Result<String> {
    let room = body.and_then(|body| body["room"].as_str()).unwrap_or_default().to_owned();
    let video = VideoGrants {
        room_create: true,
        room_record: true,
        room_list: true,
        room_admin: true,
        room: room.into(),
        destination_room: body.and_then(|body| body["destination_room"].as_str()).unwrap_or_default().into(),
        ..VideoGrants::default()
    };

    let claims = Claims {
        sub: "chaos".into(),
        exp: TOKEN_EXPIRY,
        admin: "operator".into(),
        video,
        sip: Some(serde_json::json!({ "admin": true })),
        ..Claims::default()
    };
    let token = crate::bot::development_token(&claims);
    let (method, body) = body.map_or(("GET", String::new()), |body| ("POST", body.to_string()));
    let request = format!(
        "{method} {path} HTTP/1.1\r\nHost: {address}\r\nAuthorization: Bearer {token}\r\nConnection: close\r\n\
         Content-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );

    let mut stream = TcpStream::connect(address).await?;
    stream.write_all(request.as_bytes()).await?;
    let mut response = Vec::new();
    stream.take(RESPONSE_BYTES_MAX).read_to_end(&mut response).await?;
    Ok(String::from_utf8_lossy(&response).into_owned())
}
