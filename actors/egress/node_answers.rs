//! Answers to requests of other nodes' egress services.

use crate::api::Egress;
use crate::disk_store::{DiskStore, read_part};
use crate::message::{EgressMessage, EgressQuery, EgressRequest};
use crate::node_calls::is_older;
use crate::recording::final_status;
use crate::wire::{EgressAnswer, EgressCall};
use starling_cluster::limits::BODY_BYTES_MAX;
use starling_cluster::member::MemberId;
use starling_objects::Entry;
use starling_protocol::livekit as lk;
use starling_runtime::blob::Blob;
use starling_runtime::calls::ask;
use starling_runtime::clock;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

/// Bytes of the recordings in one answer. The rest of a message is for their framing.
const PAGE_BYTES_MAX: usize = BODY_BYTES_MAX / 16 * 15;

impl Egress {
    /// The recordings of this node that the catalog may lack, replicas too.
    pub async fn local_recordings(&self) -> Vec<lk::EgressInfo> {
        ask(&self.service, |reply| EgressMessage::Query(EgressQuery::List { reply })).await.unwrap_or_default()
    }

    /// Answers a request of another node, or of this one.
    pub async fn answer_call(&self, from: &MemberId, call: EgressCall) -> EgressAnswer {
        match (call, self.disk_store.clone()) {
            // A node without a disk store lists its recordings too: those that it captures for a log node, and those that failed.
            (EgressCall::List, _) => self.list_after(from, "").await,
            (EgressCall::ListAfter { id }, _) => self.list_after(from, &id).await,
            (EgressCall::Delete { id }, _) => self.add_tombstones(vec![id]).await,
            (EgressCall::DeleteAll { ids }, _) => self.add_tombstones(ids).await,
            (EgressCall::Has { id }, _) if final_status(&self.shared.objects, &id).is_some() => EgressAnswer::Done,
            (EgressCall::ResultFile { id, from }, _) if self.has_checksum(&id) => self.read_verified(&id, from).await,
            (EgressCall::Has { id }, _) => self.request(EgressRequest::Has { id }).await,
            (EgressCall::Stopped { id }, _) => self.request(EgressRequest::Stopped { id }).await,
            (EgressCall::Work, _) => {
                let work = ask(&self.service, |reply| EgressMessage::Query(EgressQuery::Work { reply })).await;
                EgressAnswer::Work(work.unwrap_or_default())
            }
            (EgressCall::Queue, _) => {
                let queue = ask(&self.service, |reply| EgressMessage::Query(EgressQuery::Queue { reply })).await;
                EgressAnswer::Work(queue.unwrap_or_default())
            }
            (EgressCall::Assist { id, call }, _) => match &self.assistant {
                Some(assistant) => assistant.answer(&self.shared, from, &id, call).await,
                None => EgressAnswer::Nothing,
            },
            (EgressCall::Stream { id, call }, _) => {
                EgressAnswer::Stream(self.composer.answer(&self.shared, &id, call).await)
            }
            (EgressCall::Transcribes { id }, _) => {
                if *self.transcript_claim.lock() == Some(id) {
                    EgressAnswer::Done
                } else {
                    EgressAnswer::Nothing
                }
            }
            (EgressCall::Captions(feed), _) => self
                .captions
                .as_ref()
                .and_then(|it| it.feed(feed))
                .map_or(EgressAnswer::Nothing, EgressAnswer::Captions),
            (_, None) => EgressAnswer::Nothing,
            (call, Some(disk_store)) => self.answer_with_disk_store(from.clone(), call, disk_store).await,
        }
    }

    async fn answer_with_disk_store(&self, from: MemberId, call: EgressCall, disk_store: DiskStore) -> EgressAnswer {
        let read = |egress: Blob| {
            egress
                .read::<lk::EgressInfo>()
                .ok()
                .filter(|it| !self.shared.objects.catalog().is_deleted(&it.egress_id))
                .map(Box::new)
        };

        let request = match call {
            EgressCall::Retry { id } => Some(EgressRequest::Retry { id }),
            EgressCall::StoreReplica { egress } => {
                read(egress).map(|egress| EgressRequest::StoreReplica { egress, origin: from })
            }
            EgressCall::StoreLog { egress } => {
                read(egress).map(|egress| EgressRequest::StoreLog { egress, writer: from })
            }
            EgressCall::TakeOver { egress } => read(egress).map(|egress| EgressRequest::TakeOver { egress }),
            EgressCall::Compose { egress } => {
                read(egress).map(|egress| EgressRequest::AcceptComposition { egress, origin: from })
            }
            EgressCall::CompositionResult { egress } => {
                read(egress).map(|egress| EgressRequest::CompositionResult { egress })
            }
            EgressCall::Status { id } => {
                let found = self.local_recordings().await.into_iter().find(|egress| egress.egress_id == id);
                let found = found.or_else(|| self.shared.objects.entry(&id)?.egress());
                return EgressAnswer::List(found.iter().map(Blob::of).collect());
            }
            // Disk I/O may block for long.
            call => {
                let changed = if let EgressCall::AppendFile { id, .. } = &call { id.clone() } else { String::new() };
                let answer = tokio::task::spawn_blocking(move || answer_from_disk(&disk_store, call)).await;
                self.shared.objects.file_changed(&changed);
                return answer.unwrap_or(EgressAnswer::Nothing);
            }
        };

        match request {
            Some(request @ EgressRequest::StoreReplica { .. }) => {
                let answer = self.request(request).await;
                // The sender must not rely on a node that leaves.
                if self.shared.objects.is_leaving() { EgressAnswer::Nothing } else { answer }
            }
            Some(request) => self.request(request).await,
            None => EgressAnswer::Nothing,
        }
    }

    /// The recordings of this node whose ids come after `id`, as many as fit into a message.
    async fn list_after(&self, caller: &MemberId, id: &str) -> EgressAnswer {
        let mut all = self.local_recordings().await;
        if is_older(&self.shared, caller) {
            all.extend(self.shared.objects.select(Entry::egress).await);
        }

        all.retain(|it| !self.shared.objects.catalog().is_deleted(&it.egress_id));
        all.sort_by_key(|it| it.updated_at);
        let all: BTreeMap<_, _> = all.iter().map(|it| (&it.egress_id, it)).collect();

        let mut page = Vec::new();
        let mut bytes = 0;
        for recording in all.into_values().filter(|it| it.egress_id.as_str() > id) {
            let encoded = Blob::of(recording);
            bytes += encoded.len();
            if bytes > PAGE_BYTES_MAX && !page.is_empty() {
                return EgressAnswer::Page(page);
            }
            page.push(encoded);
        }

        EgressAnswer::List(page)
    }

    /// Takes deletions from an older node.
    async fn add_tombstones(&self, ids: Vec<String>) -> EgressAnswer {
        let objects = &self.shared.objects;
        let now_ms = clock::calendar().unix_ms;
        objects.add_deleted_recordings(ids.into_iter().map(|id| (id, now_ms)).collect()).await;
        objects.store_catalog().await.map_or(EgressAnswer::Failed, |()| EgressAnswer::Done)
    }

    fn has_checksum(&self, id: &str) -> bool {
        self.shared.objects.catalog().get(id).and_then(|entry| entry.content?.checksum).is_some()
    }

    async fn read_verified(&self, id: &str, from: u64) -> EgressAnswer {
        let part = self.shared.objects.read(&self.shared.objects.entry(id).unwrap_or_default(), from).await;
        part.map_or(EgressAnswer::Nothing, |part| EgressAnswer::Part { bytes: part.bytes.into(), length: part.length })
    }

    /// Passes a request to the service. [`EgressAnswer::Nothing`] if it refuses or does not reply.
    async fn request(&self, request: EgressRequest) -> EgressAnswer {
        let is_done = ask(&self.service, |reply| EgressMessage::Request { request, reply }).await;
        if is_done == Some(true) { EgressAnswer::Done } else { EgressAnswer::Nothing }
    }
}

fn answer_from_disk(disk_store: &DiskStore, call: EgressCall) -> EgressAnswer {
    let part = |path: Option<PathBuf>, from| {
        path.and_then(|path| part_and_length(&path, from).ok()).unwrap_or(EgressAnswer::Nothing)
    };
    match call {
        EgressCall::Segments { id } => {
            EgressAnswer::Segments(disk_store.files(&id).into_iter().map(|file| (file.name, file.length)).collect())
        }
        EgressCall::Segment { id, name, from } => {
            part(disk_store.files(&id).into_iter().find(|file| file.name == name).map(|file| file.path), from)
        }
        EgressCall::ResultFile { id, from } => part(disk_store.result_path(&id), from),
        EgressCall::AppendFile { id, name, from, bytes } => match disk_store.append(&id, &name, from, &bytes.bytes()) {
            Ok(()) => EgressAnswer::Done,
            Err(error) => {
                if error.kind() != io::ErrorKind::InvalidInput {
                    disk_store.write_failed();
                }
                tracing::warn!(recording = id, file = name, %error, "file of another node's recording not stored");
                EgressAnswer::Nothing
            }
        },
        // The egress service has answered all others.
        _ => EgressAnswer::Nothing,
    }
}

fn part_and_length(path: &Path, from: u64) -> io::Result<EgressAnswer> {
    let (bytes, length) = read_part(path, from)?;
    Ok(EgressAnswer::Part { bytes: bytes.into(), length })
}
