//! LiveKit client with one peer connection (`/rtc/v1`), without sockets or a clock: messages, datagrams and time go
//! in, requests and datagrams come out. A resume follows the SDKs: SyncState, an offer that restarts ICE, then the
//! reliable messages that the server has not received.

use crate::chat::{Chat, Received};
use crate::event::Event;
use crate::options::{ClientOptions, Feedback, Publication};
use crate::outbox::Outbox;
use crate::sdp::{LocalTrack, RemoteTrack, Sections, read_answer, read_candidate};
use crate::signal::candidate_of;
use starling_media::transport::Certificate;
use starling_media::transport::client::{CHANNELS, ClientEvent, ClientTransport, MediaPacket};
use starling_protocol::livekit::leave_request::Action;
use starling_protocol::livekit::signal_request::Message as Request;
use starling_protocol::livekit::signal_response::Message as Response;
use starling_protocol::livekit::{self as proto, DisconnectReason};
use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// LiveKit protocol version of a client.
const PROTOCOL: i32 = 17;
/// Time without media from the server after which the connection has failed: libwebrtc's 10 s and 5 s.
const MEDIA_SILENCE: Duration = Duration::from_secs(15);
/// Candidates that are stored until an answer arrives.
const EARLY_CANDIDATES_MAX: usize = 16;

/// Next step after the server or the connection ended a session; the variants are those of LiveKit's `LeaveRequest`,
/// with the reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum LeaveAction {
    /// Open another WebSocket for the same session.
    Resume(String),
    /// Join again with a new session.
    Reconnect(String),
    /// The server ended the session.
    Disconnect(String),
}

/// One participant sid with its peer connection.
#[derive(Debug)]
pub struct Client {
    options: ClientOptions,
    transport: ClientTransport,
    sections: Sections,
    published: Vec<proto::TrackPublishedResponse>,
    received: Vec<RemoteTrack>,
    accepts_red: bool,
    accepted: usize,
    sid: String,
    offer: proto::SessionDescription,
    /// Last offer that was answered, and its answer.
    last_negotiation: Option<(proto::SessionDescription, proto::SessionDescription)>,
    awaits_answer: bool,
    needs_offer: bool,
    /// Candidates that may belong to the ICE generation of the awaited answer.
    early_candidates: Vec<(u32, SocketAddr)>,
    chat: Chat,
    ping: (Duration, Duration),
    last_ping: Option<Instant>,
    /// Time of the last message; `None` without a WebSocket.
    last_response: Option<Instant>,
    requests: VecDeque<Request>,
    pub(super) events: VecDeque<Event>,
    pub(super) leave_action: Option<LeaveAction>,
}

impl Client {
    pub(super) fn new(options: ClientOptions, identity: Arc<Certificate>) -> Self {
        Self {
            sections: Sections::new(&options),
            options,
            transport: ClientTransport::new(identity),
            published: Vec::new(),
            received: Vec::new(),
            accepts_red: false,
            accepted: 0,
            sid: String::new(),
            offer: proto::SessionDescription::default(),
            last_negotiation: None,
            awaits_answer: false,
            needs_offer: false,
            early_candidates: Vec::new(),
            chat: Chat::default(),
            ping: (Duration::from_secs(5), Duration::from_secs(15)),
            last_ping: None,
            last_response: None,
            requests: VecDeque::new(),
            events: VecDeque::new(),
            leave_action: None,
        }
    }

    /// Continues the session of a client that is gone, before the first request. `published` describes the tracks of the options.
    ///
    /// The SyncState describes a server with an unknown ICE fragment and no data channels, so that the host opens a new connection.
    pub fn take_over(&mut self, sid: String, published: impl IntoIterator<Item = proto::TrackPublishedResponse>) {
        for (track, known) in self.sections.published.iter_mut().zip(published) {
            track.request.cid.clone_from(&known.cid);
            self.published.extend(known.track.is_some().then_some(known));
        }

        let empty = ClientOptions { tracks: Vec::new(), subscribes: false, ..self.options.clone() };
        let sdp = Sections::new(&empty).offer(self.transport.local(), 0);
        let description =
            |kind: &str| proto::SessionDescription { r#type: kind.into(), sdp: sdp.clone(), ..Default::default() };
        self.last_negotiation = Some((description("offer"), description("answer")));
        self.sid = sid;
    }

    /// The number of the last data message from each participant. A client that takes over needs them to drop repeated messages.
    pub fn last_received(&mut self) -> &mut BTreeMap<String, u32> {
        &mut self.chat.last_received
    }

    /// Adds sections for received audio to the next offer, which saves the negotiation that would ask for them.
    pub fn expect_audio(&mut self, tracks: u32) {
        self.sections.add(tracks, 0);
    }

    /// Join request of the next WebSocket: with the tracks and the offer, or for a resume.
    pub(super) fn join_request(&mut self) -> proto::JoinRequest {
        let sdk = if self.options.is_migratable { proto::client_info::Sdk::Rust } else { proto::client_info::Sdk::Go };
        let client = proto::ClientInfo {
            sdk: sdk as i32,
            other_sdks: "starling".into(),
            protocol: PROTOCOL,
            version: env!("CARGO_PKG_VERSION").into(),
            ..Default::default()
        };

        let settings = proto::ConnectionSettings {
            auto_subscribe: self.options.subscribes,
            adaptive_stream: self.options.feedback == Feedback::Browser,
            subscriber_allow_pause: Some(false),
            ..Default::default()
        };

        let request =
            proto::JoinRequest { client_info: Some(client), connection_settings: Some(settings), ..Default::default() };
        if self.sid.is_empty() {
            let add_track_requests = self.sections.published.iter().map(|track| track.request.clone()).collect();
            return proto::JoinRequest { add_track_requests, publisher_offer: Some(self.make_offer()), ..request };
        }

        let reconnect_reason = proto::ReconnectReason::RrSignalDisconnected as i32;
        proto::JoinRequest { reconnect: true, reconnect_reason, participant_sid: self.sid.clone(), ..request }
    }

    /// Publishes a track, before or after the join; `None` for a tenth one.
    pub fn publish(&mut self, publication: Publication) -> Option<LocalTrack> {
        let track = self.sections.publish(publication.clone())?.clone();
        self.options.tracks.push(publication);
        if self.offer.id > 0 {
            self.requests.push_back(Request::AddTrack(track.request.clone()));
            self.offer_when_stable();
        }
        Some(track)
    }

    fn make_offer(&mut self) -> proto::SessionDescription {
        let id = self.offer.id + 1;
        let sdp = self.sections.offer(self.transport.local(), id);
        self.offer = proto::SessionDescription { r#type: "offer".into(), sdp, id, ..Default::default() };
        self.awaits_answer = true;
        self.needs_offer = false;
        self.offer.clone()
    }

    fn offer_when_stable(&mut self) {
        if self.awaits_answer {
            self.needs_offer = true;
        } else {
            let offer = self.make_offer();
            self.requests.push_back(Request::Offer(offer));
        }
    }

    /// Handles a message of the server.
    pub(super) fn handle_signal(&mut self, message: &Response, now: Instant) {
        self.last_response = Some(now);
        match message {
            Response::Join(join) => {
                self.sid = join.participant.as_ref().map(|participant| participant.sid.clone()).unwrap_or_default();
                let at_least =
                    |value: i32, least: u64| Duration::from_secs(u64::try_from(value).unwrap_or(0).max(least));
                self.ping = (at_least(join.ping_interval, 1), at_least(join.ping_timeout, 2));
            }
            Response::Reconnect(response) => self.handle_reconnect(response),
            Response::Answer(answer) => self.handle_answer(answer, now),
            Response::MediaSectionsRequirement(missing) => {
                self.sections.add(missing.num_audios, missing.num_videos);
                self.offer_when_stable();
            }
            Response::TrackPublished(response)
                if self.local_tracks().iter().any(|track| track.request.cid == response.cid) =>
            {
                self.published.retain(|known| known.cid != response.cid);
                self.published.push(response.clone());
            }
            Response::Update(update) if !self.published.is_empty() => {
                // A resume must not undo what the server has changed, such as a mute.
                for track in update.participants.iter().filter(|it| it.sid == self.sid).flat_map(|own| &own.tracks) {
                    let known = self.published.iter_mut().filter_map(|known| known.track.as_mut());
                    known.filter(|known| known.sid == track.sid).for_each(|known| known.clone_from(track));
                }
            }
            Response::Trickle(trickle) => {
                if let Some((priority, address)) = candidate_of(trickle).as_deref().and_then(read_candidate) {
                    self.transport.add_candidate(priority, address, now);
                    if self.awaits_answer && self.early_candidates.len() < EARLY_CANDIDATES_MAX {
                        self.early_candidates.push((priority, address));
                    }
                }
            }
            Response::Leave(leave) => {
                let reason = DisconnectReason::try_from(leave.reason).unwrap_or_default().as_str_name().to_owned();
                self.leave_action = Some(match Action::try_from(leave.action) {
                    Ok(Action::Resume) => LeaveAction::Resume(reason),
                    Ok(Action::Reconnect) => LeaveAction::Reconnect(reason),
                    _ => LeaveAction::Disconnect(reason),
                });
            }
            _ => {}
        }
    }

    /// Answers the server's ReconnectResponse with SyncState and an offer that restarts ICE.
    fn handle_reconnect(&mut self, response: &proto::ReconnectResponse) {
        self.chat.acknowledge(response.last_message_seq);
        let (offer, answer) = self.last_negotiation.clone().unzip();
        let has_channels = offer.as_ref().is_none_or(|offer| offer.id > 0);
        let channels = if has_channels { CHANNELS.as_slice() } else { &[] };
        let channels = channels.iter().map(|&(stream, label)| proto::DataChannelInfo {
            label: label.into(),
            id: stream.into(),
            target: proto::SignalTarget::Publisher as i32,
        });

        self.requests.push_back(Request::SyncState(proto::SyncState {
            offer,
            answer,
            subscription: Some(proto::UpdateSubscription { subscribe: !self.options.subscribes, ..Default::default() }),
            publish_tracks: self.published.clone(),
            data_channels: channels.collect(),
            datachannel_receive_states: self.chat.receive_states(),
            ..Default::default()
        }));

        let tracks = self.sections.published.iter().map(|track| &track.request);
        let unanswered = tracks.filter(|track| self.published.iter().all(|known| known.cid != track.cid));
        self.requests.extend(unanswered.cloned().map(Request::AddTrack));
        self.transport.restart();
        self.early_candidates.clear();
        let offer = self.make_offer();

        self.requests.push_back(Request::Offer(offer));
    }

    fn handle_answer(&mut self, description: &proto::SessionDescription, now: Instant) {
        if description.id != self.offer.id {
            return;
        }

        self.awaits_answer = false;
        let Some(mut answer) = read_answer(&description.sdp, |mid| description.mid_to_track_id.get(mid).cloned())
        else {
            self.leave_action = Some(LeaveAction::Reconnect("the SDP answer cannot be parsed".into()));
            return;
        };

        answer.remote.candidates.append(&mut self.early_candidates);
        self.received = answer.tracks;
        self.accepts_red = answer.accepts_red;
        self.events.push_back(Event::Negotiated);
        self.accepted = answer.accepted;

        if self.transport.handle_answer(&answer.remote, now) {
            self.resend_unacked(now);
        }

        self.last_negotiation = Some((self.offer.clone(), description.clone()));
        if self.needs_offer {
            self.offer_when_stable();
        }
    }

    /// Handles a datagram. Returns its RTP or RTCP packet, decrypted in place.
    pub fn handle_datagram<'a>(
        &mut self,
        from: SocketAddr,
        datagram: &'a mut [u8],
        now: Instant,
    ) -> Option<MediaPacket<'a>> {
        let packet = self.transport.handle(from, datagram, now);
        self.handle_transport_events(now);
        packet
    }

    fn handle_transport_events(&mut self, now: Instant) {
        while let Some(event) = self.transport.poll_event() {
            match event {
                ClientEvent::Data(message) => self.events.extend(self.chat.receive(&message).map(|it| match it {
                    Received::Chat(message) => Event::Chat(message),
                    Received::Dtmf(key) => Event::Dtmf(key),
                    Received::Call(request) => Event::Call(request),
                })),
                ClientEvent::Connected => self.events.push_back(Event::Connected),
                ClientEvent::DataOpen => self.resend_unacked(now),
                ClientEvent::AddressChanged(to) => self.events.push_back(Event::AddressChanged(to)),
                ClientEvent::Failed => {
                    self.leave_action.get_or_insert_with(|| LeaveAction::Reconnect("the DTLS handshake failed".into()));
                }
                ClientEvent::Closed => {
                    self.leave_action
                        .get_or_insert_with(|| LeaveAction::Resume("the server closed the DTLS session".into()));
                }
            }
        }
    }

    /// Sends the messages again that the server had not received before the resume.
    fn resend_unacked(&mut self, now: Instant) {
        for message in self.chat.take_unacked() {
            self.transport.send(message, now);
        }
    }

    /// Sends a message to all participants on the reliable data channel.
    pub fn send_chat(&mut self, payload: Vec<u8>, now: Instant) {
        if let Some(message) = self.chat.create(&self.options.identity, payload) {
            self.transport.send(message, now);
        }
    }

    /// Sends another kind of packet in the same way, such as a key of a telephone keypad.
    pub fn send_packet(&mut self, value: proto::data_packet::Value, now: Instant) {
        if let Some(message) = self.chat.create_packet(&self.options.identity, value) {
            self.transport.send(message, now);
        }
    }

    /// Encrypts an RTP or RTCP packet into the outbox. Without a connection it is lost, and the result is false.
    pub fn send_media(&mut self, packet: &[u8], outbox: &mut Outbox) -> bool {
        outbox.write(|out| self.transport.encrypt(packet, out))
    }

    /// Queues a request; false without a WebSocket.
    pub fn send_request(&mut self, request: Request) -> bool {
        self.requests.extend(self.has_signal().then_some(request));
        self.has_signal()
    }

    /// Runs the timers, whose shortest interval is 100 ms.
    pub fn handle_timeout(&mut self, now: Instant) {
        self.transport.handle_timeout(now);
        self.handle_transport_events(now);
        let Some(last_response) = self.last_response else { return };

        let (interval, timeout) = self.ping;
        if now.saturating_duration_since(last_response) > timeout {
            self.leave_action.get_or_insert_with(|| LeaveAction::Resume("no response to pings".into()));
        } else if self.last_ping.is_none_or(|at| now.saturating_duration_since(at) >= interval) {
            self.last_ping = Some(now);
            self.requests.push_back(Request::PingReq(proto::Ping::default()));
        }

        if self.transport.silence(now).is_some_and(|silence| silence > MEDIA_SILENCE) && !self.awaits_answer {
            self.leave_action.get_or_insert_with(|| LeaveAction::Resume("no media from the server for 15 s".into()));
        }
    }

    /// Drops the requests that the closed WebSocket has not sent.
    pub(super) fn signal_lost(&mut self) {
        self.requests.clear();
        self.last_response = None;
        self.last_ping = None;
        self.leave_action = None;
        self.chat.pause();
    }

    /// Whether a WebSocket is open and has had its first message.
    #[must_use]
    pub fn has_signal(&self) -> bool {
        self.last_response.is_some()
    }

    /// Participant sid; empty before the join.
    #[must_use]
    pub fn sid(&self) -> &str {
        &self.sid
    }

    pub(crate) fn options(&self) -> &ClientOptions {
        &self.options
    }

    /// Published tracks.
    #[must_use]
    pub fn local_tracks(&self) -> &[LocalTrack] {
        &self.sections.published
    }

    /// Received tracks of the last answer.
    #[must_use]
    pub fn remote_tracks(&self) -> &[RemoteTrack] {
        &self.received
    }

    /// Whether the server accepts the codecs of all published tracks; `None` until it has answered.
    #[must_use]
    pub fn accepts_tracks(&self) -> Option<bool> {
        (!self.awaits_answer).then_some(self.accepted >= self.sections.published.len())
    }

    /// The peer connection.
    #[must_use]
    pub fn transport(&self) -> &ClientTransport {
        &self.transport
    }

    /// Whether the server accepts RED from the microphone.
    #[must_use]
    pub fn accepts_red(&self) -> bool {
        self.accepts_red
    }

    /// The next request for the WebSocket.
    pub fn poll_request(&mut self) -> Option<Request> {
        self.requests.pop_front()
    }

    /// Moves the datagrams of ICE and DTLS into the outbox.
    pub fn transmit(&mut self, outbox: &mut Outbox) {
        while let Some((to, datagram)) = self.transport.poll_transmit() {
            outbox.push(to, &datagram);
        }
    }
}
