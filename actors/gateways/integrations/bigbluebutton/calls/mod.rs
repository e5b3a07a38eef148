//! The calls of the API.

mod hooks;
mod join;
mod meetings;
mod recordings;

use super::failure::Failure;
use super::request::Request;
use super::service::BigBlueButton;
use super::xml::Xml;
use bytes::Bytes;
use futures_util::future::BoxFuture;

/// The answer to a call that has succeeded.
#[derive(Debug)]
pub enum Answer {
    /// A document.
    Xml(String),
    /// The answer of a call that has no XML.
    Json(String),
    /// The address to which a browser goes.
    Redirect(String),
}

impl From<Xml> for Answer {
    fn from(xml: Xml) -> Self {
        Self::Xml(xml.response("SUCCESS"))
    }
}

/// The answer at the root of the API, which needs no checksum.
#[must_use]
pub fn version() -> Answer {
    Xml::default().text("version", "2.0").text("apiVersion", "2.0").text("bbbVersion", "2.7.0").into()
}

impl BigBlueButton {
    /// Performs a call with its XML body, which may be empty.
    pub fn call<'a>(&'a self, request: &'a Request, body: Bytes) -> BoxFuture<'a, Result<Answer, Failure>> {
        Box::pin(async move {
            self.registry.complete().await?;
            let xml = match &*request.call {
                "join" => return self.join(request).await,
                "create" => self.create(request, body).await,
                "insertDocument" => self.insert_document(request, body).await,
                "isMeetingRunning" => self.is_running(request).await,
                "getMeetingInfo" => self.meeting_info(request).await,
                "getMeetings" => self.meetings(request).await,
                "getSessions" => self.sessions(request).await,
                "sendChatMessage" => self.send_chat(request).await,
                "end" => self.end(request).await,
                "getRecordings" => self.recordings(request).await,
                "getRecordingTextTracks" => {
                    return Ok(Answer::Json(self.recording_text_tracks(request).await?.to_string()));
                }
                "publishRecordings" => self.publish_recordings(request).await,
                "updateRecordings" => self.update_recordings(request).await,
                "deleteRecordings" => self.delete_recordings(request).await,
                "hooks/create" => self.create_hook(request).await,
                "hooks/list" => Ok(self.list_hooks(request)),
                "hooks/destroy" => self.destroy_hook(request).await,
                call => Err(Failure::new("unsupportedRequest", format!("this server has no call {call}"))),
            };
            Ok(xml?.into())
        })
    }
}
