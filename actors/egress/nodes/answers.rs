//! Answers to requests of other nodes' egress services.

use crate::api::Egress;
use crate::composition::progress::RecordingWork;
use crate::message::{EgressMessage, EgressQuery, EgressRequest};
use crate::nodes::wire::{
    AppendFile, Assist, AssistAnswer, Compose, CompositionResult, FilePart, GetStatus, HasRecording, IsTranscribing,
    ListAfter, ListFiles, ListFirst, ListQueue, ListWork, MarkStopped, Page, ReadFile, ReadResult, Retry, StoreLog,
    StoreReplica, Stream, TakeOver,
};
use crate::recording::final_status;
use crate::speech::sessions::{CaptionFeed, CaptionResults};
use crate::store::disk::{DiskStore, read_part};
use starling_cluster::limits::BODY_BYTES_MAX;
use starling_cluster::member::MemberId;
use starling_objects::Entry;
use starling_protocol::livekit as lk;
use starling_runtime::blob::Blob;
use starling_runtime::calls::ask;
use starling_runtime::service::{CallRejection, Confirmation, Handler, Routes};
use starling_streams::StreamAnswer;
use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;

/// Bytes of the recordings in one answer. The rest of a message is for their framing.
const PAGE_BYTES_MAX: usize = BODY_BYTES_MAX / 16 * 15;

type Answer<T> = Result<T, CallRejection>;

impl Egress {
    /// Answers the other nodes.
    pub fn register(&self, routes: &mut Routes) {
        let egress = &Arc::new(self.clone());
        routes.add::<ListFirst>(egress);
        routes.add::<ListAfter>(egress);
        routes.add::<GetStatus>(egress);
        routes.add::<ListWork>(egress);
        routes.add::<ListQueue>(egress);
        routes.add::<HasRecording>(egress);
        routes.add::<IsTranscribing>(egress);
        routes.add::<MarkStopped>(egress);
        routes.add::<Retry>(egress);
        routes.add::<StoreReplica>(egress);
        routes.add::<StoreLog>(egress);
        routes.add::<TakeOver>(egress);
        routes.add::<Compose>(egress);
        routes.add::<CompositionResult>(egress);
        routes.add::<ListFiles>(egress);
        routes.add::<ReadFile>(egress);
        routes.add::<ReadResult>(egress);
        routes.add::<AppendFile>(egress);
        routes.add::<Assist>(egress);
        routes.add::<Stream>(egress);
        routes.add::<CaptionFeed>(egress);
    }

    /// The recordings of this node that the catalog may lack, replicas too.
    pub async fn local_recordings(&self) -> Vec<lk::EgressInfo> {
        ask(&self.service, |reply| EgressMessage::Query(EgressQuery::List { reply })).await.unwrap_or_default()
    }

    /// The recordings of this node whose ids come after `id`. A node without a disk store has some too: those that it captures for a log
    /// node, and those that failed.
    async fn list_after(&self, id: &str) -> Page {
        let mut all = self.local_recordings().await;
        all.retain(|it| !self.shared.objects.catalog().is_deleted(&it.egress_id));
        all.sort_by_key(|it| it.updated_at);
        let all: BTreeMap<_, _> = all.iter().map(|it| (&it.egress_id, it)).collect();

        let mut page = Vec::new();
        let mut bytes = 0;
        for recording in all.into_values().filter(|it| it.egress_id.as_str() > id) {
            let encoded = Blob::of(recording);
            bytes += encoded.len();
            if bytes > PAGE_BYTES_MAX && !page.is_empty() {
                return Page::Partial(page);
            }
            page.push(encoded);
        }

        Page::Last(page)
    }

    /// Passes a request to the service. Its silence is no refusal: the request may still be in its mailbox.
    async fn request(&self, request: EgressRequest) -> Answer<Confirmation> {
        let is_done = ask(&self.service, |reply| EgressMessage::Request { request, reply }).await;
        is_done.map(Confirmation::from).ok_or(CallRejection::Busy)
    }

    /// Passes on a request with a recording's status, if this node can store that recording.
    async fn store(
        &self,
        egress: &Blob,
        request: impl FnOnce(Box<lk::EgressInfo>) -> EgressRequest,
    ) -> Answer<Confirmation> {
        let egress: lk::EgressInfo = egress.read().map_err(|error| CallRejection::Unsupported(error.to_string()))?;
        if self.disk_store.is_none() || self.shared.objects.catalog().is_deleted(&egress.egress_id) {
            return Ok(Confirmation::No);
        }
        self.request(request(Box::new(egress))).await
    }

    /// Runs disk I/O, which may block for long; `None` without a disk store.
    async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(DiskStore) -> Option<T> + Send + 'static,
    ) -> Option<T> {
        let disk = self.disk_store.clone()?;
        tokio::task::spawn_blocking(move || work(disk)).await.ok()?
    }
}

impl FilePart {
    pub(crate) fn read(path: &Path, from: u64) -> Option<Self> {
        let (bytes, length) = read_part(path, from).ok()?;
        Some(Self { bytes: bytes.into(), length })
    }
}

fn append(disk: &DiskStore, AppendFile { id, name, from, bytes }: &AppendFile) -> Option<()> {
    let Err(error) = disk.append(id, name, *from, &bytes.bytes()) else { return Some(()) };
    if error.kind() != io::ErrorKind::InvalidInput {
        disk.write_failed();
    }
    tracing::warn!(recording = id, file = name, %error, "file of another node's recording not stored");
    None
}

impl Handler<ListFirst> for Egress {
    async fn handle(&self, _: &MemberId, _: ListFirst) -> Answer<Page> {
        Ok(self.list_after("").await)
    }
}

impl Handler<ListAfter> for Egress {
    async fn handle(&self, _: &MemberId, ListAfter { id }: ListAfter) -> Answer<Page> {
        Ok(self.list_after(&id).await)
    }
}

impl Handler<GetStatus> for Egress {
    async fn handle(&self, _: &MemberId, GetStatus { id }: GetStatus) -> Answer<Option<Vec<Blob>>> {
        if self.disk_store.is_none() {
            return Ok(None);
        }
        let found = self.local_recordings().await.into_iter().find(|egress| egress.egress_id == id);
        let found = found.or_else(|| self.shared.objects.entry(&id)?.egress());
        Ok(Some(found.iter().map(Blob::of).collect()))
    }
}

impl Handler<ListWork> for Egress {
    async fn handle(&self, _: &MemberId, _: ListWork) -> Answer<Vec<(String, RecordingWork)>> {
        ask(&self.service, |reply| EgressMessage::Query(EgressQuery::Work { reply })).await.ok_or(CallRejection::Busy)
    }
}

impl Handler<ListQueue> for Egress {
    async fn handle(&self, _: &MemberId, _: ListQueue) -> Answer<Vec<(String, RecordingWork)>> {
        ask(&self.service, |reply| EgressMessage::Query(EgressQuery::Queue { reply })).await.ok_or(CallRejection::Busy)
    }
}

impl Handler<HasRecording> for Egress {
    async fn handle(&self, _: &MemberId, HasRecording { id }: HasRecording) -> Answer<Confirmation> {
        if final_status(&self.shared.objects, &id).is_some() {
            return Ok(Confirmation::Yes);
        }
        self.request(EgressRequest::Has { id }).await
    }
}

impl Handler<IsTranscribing> for Egress {
    async fn handle(&self, _: &MemberId, IsTranscribing { id }: IsTranscribing) -> Answer<Confirmation> {
        Ok((*self.transcript_claim.lock() == Some(id)).into())
    }
}

impl Handler<MarkStopped> for Egress {
    async fn handle(&self, _: &MemberId, MarkStopped { id }: MarkStopped) -> Answer<Confirmation> {
        self.request(EgressRequest::Stopped { id }).await
    }
}

impl Handler<Retry> for Egress {
    async fn handle(&self, _: &MemberId, Retry { id }: Retry) -> Answer<Confirmation> {
        if self.disk_store.is_none() {
            return Ok(Confirmation::No);
        }
        self.request(EgressRequest::Retry { id }).await
    }
}

impl Handler<StoreReplica> for Egress {
    async fn handle(&self, from: &MemberId, StoreReplica { egress }: StoreReplica) -> Answer<Confirmation> {
        let answer = self.store(&egress, |egress| EgressRequest::StoreReplica { egress, origin: from.clone() }).await;
        // The sender must not rely on a node that leaves.
        if self.shared.objects.is_leaving() { Ok(Confirmation::No) } else { answer }
    }
}

impl Handler<StoreLog> for Egress {
    async fn handle(&self, from: &MemberId, StoreLog { egress }: StoreLog) -> Answer<Confirmation> {
        self.store(&egress, |egress| EgressRequest::StoreLog { egress, writer: from.clone() }).await
    }
}

impl Handler<TakeOver> for Egress {
    async fn handle(&self, _: &MemberId, TakeOver { egress }: TakeOver) -> Answer<Confirmation> {
        self.store(&egress, |egress| EgressRequest::TakeOver { egress }).await
    }
}

impl Handler<Compose> for Egress {
    async fn handle(&self, from: &MemberId, Compose { egress }: Compose) -> Answer<Confirmation> {
        self.store(&egress, |egress| EgressRequest::AcceptComposition { egress, origin: from.clone() }).await
    }
}

impl Handler<CompositionResult> for Egress {
    async fn handle(&self, _: &MemberId, CompositionResult { egress }: CompositionResult) -> Answer<Confirmation> {
        self.store(&egress, |egress| EgressRequest::CompositionResult { egress }).await
    }
}

impl Handler<ListFiles> for Egress {
    async fn handle(&self, _: &MemberId, ListFiles { id }: ListFiles) -> Answer<Option<Vec<(String, u64)>>> {
        Ok(self
            .on_disk(move |disk| Some(disk.files(&id).into_iter().map(|file| (file.name, file.length)).collect()))
            .await)
    }
}

impl Handler<ReadFile> for Egress {
    async fn handle(&self, _: &MemberId, ReadFile { id, name, from }: ReadFile) -> Answer<Option<FilePart>> {
        let read = move |disk: DiskStore| {
            let file = disk.files(&id).into_iter().find(|file| file.name == name)?;
            FilePart::read(&file.path, from)
        };
        Ok(self.on_disk(read).await)
    }
}

impl Handler<ReadResult> for Egress {
    async fn handle(&self, _: &MemberId, ReadResult { id, from }: ReadResult) -> Answer<Option<FilePart>> {
        let objects = &self.shared.objects;
        let has_checksum = |entry: &Entry| !entry.is_deleted() && entry.content.is_some_and(|it| it.checksum.is_some());
        if let Some(entry) = objects.entry(&id).filter(has_checksum) {
            let part = objects.read(&entry, from).await.ok();
            return Ok(part.map(|part| FilePart { bytes: part.bytes.into(), length: part.length }));
        }
        Ok(self.on_disk(move |disk| FilePart::read(&disk.result_path(&id)?, from)).await)
    }
}

impl Handler<AppendFile> for Egress {
    async fn handle(&self, _: &MemberId, request: AppendFile) -> Answer<Confirmation> {
        let id = request.id.clone();
        let appended = self.on_disk(move |disk| append(&disk, &request)).await;
        self.shared.objects.file_changed(&id);
        Ok(appended.is_some().into())
    }
}

impl Handler<Assist> for Egress {
    async fn handle(&self, from: &MemberId, Assist { id, call }: Assist) -> Answer<AssistAnswer> {
        Ok(match &self.assistant {
            Some(assistant) => assistant.answer(&self.shared, from, &id, call).await,
            None => AssistAnswer::Refused,
        })
    }
}

impl Handler<Stream> for Egress {
    async fn handle(&self, _: &MemberId, Stream { id, call }: Stream) -> Answer<StreamAnswer> {
        Ok(self.composer.answer(&self.shared, &id, call).await)
    }
}

impl Handler<CaptionFeed> for Egress {
    async fn handle(&self, _: &MemberId, feed: CaptionFeed) -> Answer<Option<CaptionResults>> {
        Ok(self.captions.as_ref().and_then(|captions| captions.feed(feed)))
    }
}
