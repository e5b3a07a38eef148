//! Answers to requests of other nodes' egress services.

use crate::api::Egress;
use crate::disk_store::{DiskStore, read_part};
use crate::message::{EgressMessage, EgressQuery, EgressRequest};
use crate::wire::{EgressAnswer, EgressCall};
use starling_cluster::limits::BODY_BYTES_MAX;
use starling_cluster::member::MemberId;
use starling_protocol::livekit as lk;
use starling_runtime::blob::Blob;
use starling_runtime::calls::ask;
use std::io;
use std::path::{Path, PathBuf};

/// Bytes of the recordings in one answer. The rest of a message is for their framing.
const PAGE_BYTES_MAX: usize = BODY_BYTES_MAX / 16 * 15;

impl Egress {
    /// All recordings of this node, replicas too.
    pub async fn local_recordings(&self) -> Vec<lk::EgressInfo> {
        ask(&self.service, |reply| EgressMessage::Query(EgressQuery::List { reply })).await.unwrap_or_default()
    }

    /// Answers a request of another node, or of this one.
    pub async fn answer_call(&self, from: &MemberId, call: EgressCall) -> EgressAnswer {
        match (call, self.disk_store.clone()) {
            // A node without a disk store lists its recordings too: those that it captures for a log node, and those that failed.
            (EgressCall::List, _) => self.list_after("").await,
            (EgressCall::ListAfter { id }, _) => self.list_after(&id).await,
            (EgressCall::Delete { id }, disk_store) => self.delete_here(id, disk_store).await,
            (EgressCall::DeleteAll { ids }, _) => self.request(EgressRequest::DeleteAll { ids }).await,
            (EgressCall::Stopped { id }, _) => self.request(EgressRequest::Stopped { id }).await,
            (EgressCall::Work, _) => {
                let work = ask(&self.service, |reply| EgressMessage::Query(EgressQuery::Work { reply })).await;
                EgressAnswer::Work(work.unwrap_or_default())
            }
            (EgressCall::Stream { id, call }, _) => {
                EgressAnswer::Stream(self.composer.answer(&self.shared, &id, call).await)
            }
            (_, None) => EgressAnswer::Nothing,
            (call, Some(disk_store)) => self.answer_with_disk_store(from.clone(), call, disk_store).await,
        }
    }

    async fn answer_with_disk_store(&self, from: MemberId, call: EgressCall, disk_store: DiskStore) -> EgressAnswer {
        let read = |egress: Blob| egress.read::<lk::EgressInfo>().ok().map(Box::new);
        let request = match call {
            EgressCall::Has { id } => Some(EgressRequest::Has { id }),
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
                return EgressAnswer::List(found.iter().map(Blob::of).collect());
            }
            // Disk I/O may block for long.
            call => {
                let answer = tokio::task::spawn_blocking(move || answer_from_disk(&disk_store, call)).await;
                return answer.unwrap_or(EgressAnswer::Nothing);
            }
        };
        match request {
            Some(request @ EgressRequest::StoreReplica { .. }) => {
                let answer = self.request(request).await;
                // The sender must not rely on a node that leaves.
                if self.shared.storage.is_leaving() { EgressAnswer::Nothing } else { answer }
            }
            Some(request) => self.request(request).await,
            None => EgressAnswer::Nothing,
        }
    }

    /// The recordings of this node whose ids come after `id`, as many as fit into a message.
    async fn list_after(&self, id: &str) -> EgressAnswer {
        let (mut page, mut bytes) = (Vec::new(), 0);
        for recording in self.local_recordings().await.iter().filter(|it| it.egress_id.as_str() > id) {
            let encoded = Blob::of(recording);
            bytes += encoded.len();
            if bytes > PAGE_BYTES_MAX && !page.is_empty() {
                return EgressAnswer::Page(page);
            }
            page.push(encoded);
        }
        EgressAnswer::List(page)
    }

    /// Deletes a recording on this node. The files of one that has ended go first, so that it stays listed if the disk refuses.
    async fn delete_here(&self, id: String, disk_store: Option<DiskStore>) -> EgressAnswer {
        let is_over = |it: &lk::EgressInfo| it.egress_id == id && it.status() >= lk::EgressStatus::EgressComplete;
        if let Some(disk_store) = disk_store
            && self.local_recordings().await.iter().any(is_over)
        {
            let folder_id = id.clone();
            let deleted = tokio::task::spawn_blocking(move || disk_store.delete(&folder_id)).await;
            if let Err(error) = deleted.unwrap_or_else(|error| Err(error.into())) {
                tracing::warn!(recording = id, %error, "recording not deleted");
                return EgressAnswer::Failed;
            }
        }
        self.request(EgressRequest::Delete { id }).await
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
