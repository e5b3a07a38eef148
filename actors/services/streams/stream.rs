//! One stream: its engine and its destinations.

use crate::attempts::Attempts;
use crate::sender::Sender;
use crate::wire::{OutputState, OutputStatus, StreamAnswer};
use parking_lot::Mutex;
use starling_live::flv::{FlvWriter, Tag};
use starling_live::{Engine, EngineEvent, Feed, VideoEncoder};
use starling_recording::compose::Composition;
use starling_runtime::address::AllowedAddresses;
use starling_runtime::blob::Blob;
use starling_runtime::clock;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::{broadcast, watch};

/// Tags by which a destination may lag: 13 s of the default stream.
const LAG_TAGS_MAX: usize = 1_024;
/// A stream has its metadata and the configurations of two codecs.
const HEADERS_MAX: usize = 8;

/// The encoder's output, for any number of destinations.
#[derive(Clone, Debug)]
pub(crate) struct Tags(Arc<Mutex<TagsState>>);

#[derive(Debug)]
struct TagsState {
    /// The time from which those of the tags count.
    started_at: Instant,
    headers: Vec<Tag>,
    /// The reason once the encoder has ended.
    channel: Result<broadcast::Sender<Tag>, String>,
}

impl Tags {
    /// The tags from now on; `None` once the stream has ended.
    pub(crate) fn subscribe(&self) -> Option<(FlvWriter, broadcast::Receiver<Tag>)> {
        let state = self.0.lock();
        Some((FlvWriter::new(state.headers.clone()), state.channel.as_ref().ok()?.subscribe()))
    }

    /// A writer that has the headers so far.
    pub(crate) fn writer(&self) -> FlvWriter {
        FlvWriter::new(self.0.lock().headers.clone())
    }

    /// The time since a tag was composed.
    pub(crate) fn age(&self, tag: &Tag) -> Duration {
        let composed_at = self.0.lock().started_at + Duration::from_millis(tag.at_ms().into());
        clock::now().saturating_duration_since(composed_at)
    }

    fn handle(&self, event: EngineEvent) {
        let mut state = self.0.lock();
        match event {
            EngineEvent::Tag(tag) => {
                if tag.is_header() && state.headers.len() < HEADERS_MAX {
                    state.headers.push(tag.clone());
                }
                // There may be no destination.
                let _ = state.channel.as_ref().map(|channel| channel.send(tag));
            }
            EngineEvent::Ended(result) => state.channel = Err(result.err().unwrap_or_default()),
        }
    }
}

#[derive(Debug)]
pub(crate) struct Stream {
    id: String,
    engine: Engine,
    pub(crate) tags: Tags,
    outputs: Vec<(Blob, watch::Receiver<OutputStatus>)>,
    pub(crate) millicores: u32,
    pub(crate) fed_at: Instant,
}

impl Stream {
    pub(crate) fn start(
        id: &str,
        composition: Composition,
        encoder: VideoEncoder,
        folder: PathBuf,
    ) -> Result<Self, String> {
        let channel = Ok(broadcast::Sender::new(LAG_TAGS_MAX));
        let tags = Tags(Arc::new(Mutex::new(TagsState { started_at: clock::now(), headers: Vec::new(), channel })));
        let millicores = crate::millicores(&composition);
        let output = tags.clone();
        let engine = Engine::start(composition, encoder, folder, move |event| output.handle(event))?;
        Ok(Self { id: id.to_owned(), engine, tags, outputs: Vec::new(), millicores, fed_at: clock::now() })
    }

    /// Takes records, and starts and ends destinations.
    pub(crate) fn feed(&mut self, feed: Feed, urls: Vec<(Blob, bool)>, allowed: &AllowedAddresses) -> StreamAnswer {
        if let Err(error) = &self.tags.0.lock().channel {
            return StreamAnswer::Refused(error.clone());
        }

        self.fed_at = clock::now();
        let mut earlier = std::mem::take(&mut self.outputs);
        for (url, was_live) in urls {
            let output = match earlier.iter().position(|(known, _)| *known == url) {
                Some(index) => earlier.swap_remove(index),
                None => (url.clone(), self.start_output(&url, was_live, allowed)),
            };
            self.outputs.push(output);
        }

        if !self.engine.feed(feed) {
            // The records may have had events, so the recorder has to describe the room again.
            return StreamAnswer::Running;
        }
        let outputs = self.outputs.iter().map(|(_, status)| status.borrow().clone()).collect();
        StreamAnswer::Fed { demand: self.engine.demand(), outputs, cuts: None }
    }

    fn start_output(&self, url: &Blob, was_live: bool, allowed: &AllowedAddresses) -> watch::Receiver<OutputStatus> {
        let (status, receiver) = watch::channel(OutputStatus::default());
        match String::from_utf8_lossy(&url.bytes()).parse() {
            Ok(url) => {
                let allowed = allowed.clone();
                let tags = self.tags.clone();
                let attempts = Attempts::new(was_live);
                tokio::spawn(Sender { id: self.id.clone(), url, allowed, tags, attempts, status }.run());
            }
            Err(error) => {
                status.send_replace(OutputStatus { state: OutputState::Failed, error: format!("{error}"), retries: 0 });
            }
        }

        receiver
    }

    /// Ends the stream. Its destinations get what the engine still has.
    pub(crate) fn finish(self) {
        let Self { outputs, .. } = self;
        tokio::spawn(async move {
            for (_, mut status) in outputs {
                while status.changed().await.is_ok() {}
            }
        });
    }
}
