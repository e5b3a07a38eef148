//! Captions at a room's host: subscribes to microphones as a recorder does, feeds them to a node with the role `transcode`, and passes
//! the texts to the room.

use super::sessions::{CaptionFeed, CaptionResults, CaptionSessions};
use super::wanted::Wanted;
use crate::dependencies::Dependencies;
use crate::live::transcoders;
use crate::recorder::{Peer, RecorderState};
use starling_cluster::member::MemberId;
use starling_jobs::policy::TRANSCODING;
use starling_media::codec::ExtensionIds;
use starling_media::command::MediaCommand;
use starling_media::id::RoomKey;
use starling_media::packet::rtp;
use starling_room_logic::{CaptionEvent, RoomInput, Selection};
use starling_runtime::{clock, node_calls};
use starling_speech::Packet;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;

const FEED_INTERVAL: Duration = Duration::from_millis(100);
/// Time after which a node that does not answer loses the room.
const CALL_TIMEOUT: Duration = Duration::from_secs(2);
/// Pause after no node has taken the feed.
const SEARCH_PAUSE: Duration = Duration::from_secs(1);
/// Packets of one feed, at most about 1 MB. Further ones count as silence.
const PACKETS_MAX: usize = 800;

#[derive(Debug)]
pub(crate) struct Tap {
    pub shared: Arc<Dependencies>,
    pub sessions: Arc<CaptionSessions>,
    pub room: RoomKey,
    pub worker: usize,
}

impl Tap {
    /// Runs until the returned sender is dropped.
    pub(crate) fn start(self) -> watch::Sender<Wanted> {
        let (sender, mut wanted) = watch::channel(Wanted::default());
        tokio::spawn(async move {
            while wanted.has_changed().is_ok() {
                if self.run(&mut wanted).await.is_none() {
                    self.report(CaptionEvent::Failing(true));
                    sleep(SEARCH_PAUSE).await;
                }
            }
        });

        sender
    }

    /// Returns `None` if the media worker or all nodes refuse.
    async fn run(&self, wanted: &mut watch::Receiver<Wanted>) -> Option<()> {
        let mut peer = Peer::open(Arc::clone(&self.shared), self.worker, self.room, clock::now()).ok()?;
        let mut state = RecorderState::new(Selection::Room { audio: true, video: false }, false);
        let session = rand::random();
        let mut node = None;
        let mut was_failing = None;
        wanted.mark_changed();

        while let Ok(has_changed) = wanted.has_changed() {
            if has_changed && let Some(sections) = state.update_roster(&wanted.borrow_and_update().selected()).sections
            {
                let command = MediaCommand::SetSenders { peer: peer.id, extensions: ExtensionIds::default(), sections };
                self.shared.rooms.send(self.worker, command).ok()?;
            }

            let packets = peer.capture.take().0.filter_map(|(_, bytes)| {
                let header = rtp::parse(bytes).ok()?;
                let (track, codec) = state.source_of(header.ssrc, header.payload_type)?;
                Some(Packet { track: track.into(), ssrc: header.ssrc, codec, bytes: bytes.into() })
            });

            let language = wanted.borrow().roster.language.clone();
            let feed = CaptionFeed { session, language, packets: packets.take(PACKETS_MAX).collect() };
            let CaptionResults { texts, is_failing } = self.feed(&mut node, &feed).await?;
            if was_failing.replace(is_failing) != Some(is_failing) {
                self.report(CaptionEvent::Failing(is_failing));
            }

            texts.into_iter().for_each(|(track, text)| self.report(CaptionEvent::Text { track, text }));
            sleep(FEED_INTERVAL).await;
        }

        Some(())
    }

    /// Feeds the same node as before, or else the first that accepts. This node comes first, and draining nodes last.
    async fn feed(&self, current: &mut Option<MemberId>, feed: &CaptionFeed) -> Option<CaptionResults> {
        if let Some(node) = current
            && let Some(results) = self.call(node, feed.clone()).await
        {
            return Some(results);
        }

        let reach = self.shared.reach.get();
        let mut nodes = transcoders(&self.shared, &feed.session.to_string());
        nodes.sort_by_key(|node| {
            let stays = reach.is_candidate(&TRANSCODING, node);
            (current.as_ref() == Some(node), !stays, node != reach.me())
        });

        for node in nodes {
            if let Some(results) = self.call(&node, feed.clone()).await {
                *current = Some(node);
                return Some(results);
            }
        }

        None
    }

    async fn call(&self, node: &MemberId, feed: CaptionFeed) -> Option<CaptionResults> {
        if *node == self.shared.me {
            return self.sessions.feed(feed);
        }
        node_calls::call_node(&*self.shared.cluster, node, &feed, CALL_TIMEOUT).await.ok()?
    }

    fn report(&self, event: CaptionEvent) {
        self.shared.rooms.send_to_room(self.room, RoomInput::Caption(event));
    }
}
