//! A client for the join benchmark, built on the async `webrtc` crate, that joins by `/rtc` like an application.
#![expect(clippy::disallowed_methods, reason = "the benchmark measures real time")]

use async_trait::async_trait;
use rtc::interceptor::Registry;
use rtc::peer_connection::configuration::RTCConfigurationBuilder;
use rtc::peer_connection::configuration::interceptor_registry::register_default_interceptors;
use rtc::peer_connection::configuration::media_engine::MediaEngine;
use rtc::peer_connection::configuration::setting_engine::SettingEngineBuilder;
use rtc::peer_connection::sdp::RTCSessionDescription;
use rtc::peer_connection::transport::{RTCDtlsRole, RTCIceCandidateInit};
use starling_client::{Dialer, SignalConnection, SignalError, candidate_of};
use starling_protocol::livekit::{self as proto, signal_request, signal_response};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::mpsc;
use webrtc::peer_connection::{
    PeerConnection, PeerConnectionBuilder, PeerConnectionEventHandler, RTCPeerConnectionState,
};
use webrtc::runtime::default_runtime;

/// Time limit for the primary peer connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);

/// Reason why a client could not join.
#[derive(Debug, thiserror::Error)]
pub(crate) enum JoinFailure {
    /// Signalling failed.
    #[error(transparent)]
    Signalling(#[from] SignalError),
    /// The `webrtc` crate returned an error.
    #[error("WebRTC client failed")]
    Rtc(#[from] webrtc::error::Error),
    /// The primary peer connection was not established in time.
    #[error("primary peer connection was not established within {CONNECT_TIMEOUT:?}")]
    Timeout,
}

/// A participant that subscribes to all tracks and publishes none.
pub(crate) struct Client {
    signalling: SignalConnection,
    subscriber: Arc<dyn PeerConnection>,
}

struct Handler(mpsc::UnboundedSender<RTCPeerConnectionState>);

#[async_trait]
impl PeerConnectionEventHandler for Handler {
    async fn on_connection_state_change(&self, state: RTCPeerConnectionState) {
        // Sending fails after the join, when the receiver has been dropped.
        let _ = self.0.send(state);
    }
}

impl Client {
    /// Joins a room. Returns the time from opening the WebSocket until the primary peer connection, the subscriber's,
    /// is connected.
    pub(crate) async fn join(url: &str, token: &str) -> Result<(Self, Duration), JoinFailure> {
        let start = Instant::now();
        let signalling = Dialer::default().join_with_two_peers(url, token).await?;
        let (sender, mut states) = mpsc::unbounded_channel();
        let mut client = Self { signalling, subscriber: open(sender).await? };
        let connected = async {
            loop {
                tokio::select! {
                    message = client.signalling.receive() => client.handle_signal(message?).await?,
                    Some(state) = states.recv() => {
                        if state == RTCPeerConnectionState::Connected {
                            return Ok::<_, JoinFailure>(start.elapsed());
                        }
                    }
                }
            }
        };
        let took = tokio::time::timeout(CONNECT_TIMEOUT, connected).await.map_err(|_| JoinFailure::Timeout)??;

        Ok((client, took))
    }

    async fn handle_signal(&mut self, message: signal_response::Message) -> Result<(), JoinFailure> {
        match message {
            signal_response::Message::Offer(offer) => {
                self.subscriber.set_remote_description(RTCSessionDescription::offer(offer.sdp)?).await?;
                let answer = self.subscriber.create_answer(None).await?;
                self.subscriber.set_local_description(answer.clone()).await?;

                let answer = proto::SessionDescription {
                    r#type: "answer".into(),
                    sdp: answer.sdp,
                    id: offer.id,
                    ..Default::default()
                };
                self.signalling.send(signal_request::Message::Answer(answer)).await?;
            }
            signal_response::Message::Trickle(trickle) if trickle.target == proto::SignalTarget::Subscriber as i32 => {
                if let Some(candidate) = candidate_of(&trickle) {
                    let init = RTCIceCandidateInit { candidate, ..Default::default() };
                    self.subscriber.add_ice_candidate(init).await?;
                }
            }
            _ => {}
        }

        Ok(())
    }

    /// Leaves the room.
    pub(crate) async fn leave(self) -> Result<(), JoinFailure> {
        self.subscriber.close().await?;
        Ok(self.signalling.leave().await?)
    }
}

/// Creates a peer connection on a free loopback port.
async fn open(states: mpsc::UnboundedSender<RTCPeerConnectionState>) -> webrtc::error::Result<Arc<dyn PeerConnection>> {
    let mut media = MediaEngine::default();
    media.register_default_codecs()?;
    let registry = register_default_interceptors(Registry::new(), &mut media)?;

    // The node is the DTLS server of all connections.
    let settings = SettingEngineBuilder::new().with_answering_dtls_role(RTCDtlsRole::Client).build();
    let runtime = default_runtime().ok_or_else(|| webrtc::error::Error::Other("no runtime compiled in".into()))?;
    let connection = PeerConnectionBuilder::new()
        .with_configuration(RTCConfigurationBuilder::new().build())
        .with_media_engine(media)
        .with_setting_engine(settings)
        .with_interceptor_registry(registry)
        .with_handler(Arc::new(Handler(states)))
        .with_runtime(runtime)
        .with_udp_addrs(vec!["127.0.0.1:0".to_owned()])
        .build()
        .await?;
    Ok(Arc::new(connection))
}
