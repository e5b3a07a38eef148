//! Answers to the requests of other nodes.

use crate::agreement::Vote;
use crate::chat_file::ChatFile;
use crate::conversion_queue::ConversionError;
use crate::entry::Entry;
use crate::import::found_entry;
use crate::keys::Kind;
use crate::own_copies::Depth;
use crate::quota::QuotaError;
use crate::reads::Source;
use crate::service::Objects;
use crate::wire::{
    AddReport, ApplyAnswer, ApplyEntries, ConfirmCopies, Convert, CountConversions, GetVote, IsStaying, KeepAnswer,
    KeepCopy, PartAnswer, ReadPart, Release, ReportAnswer, Reserve, from_json,
};
use starling_actor_types::report::Report;
use starling_cluster::member::MemberId;
use starling_runtime::blob::Blob;
use starling_runtime::service::{CallRejection, Confirmation, Handler, Routes};
use starling_storage::ObjectPart;
use std::sync::Arc;

type Answer<T> = Result<T, CallRejection>;

/// The handler of all requests about objects.
struct Answers(Arc<Objects>);

impl Objects {
    /// Answers the other nodes, about objects and about the catalog.
    pub fn register(self: &Arc<Self>, routes: &mut Routes) {
        self.registry.register(routes);

        let answers = &Arc::new(Answers(Arc::clone(self)));
        routes.add::<IsStaying>(answers);
        routes.add::<ReadPart>(answers);
        routes.add::<AddReport>(answers);
        routes.add::<KeepCopy>(answers);
        routes.add::<ConfirmCopies>(answers);
        routes.add::<ApplyEntries>(answers);
        routes.add::<Reserve>(answers);
        routes.add::<Release>(answers);
        routes.add::<GetVote>(answers);
        routes.add::<CountConversions>(answers);
        routes.add::<Convert>(answers);
    }
}

impl Answers {
    async fn loaded(&self) -> &Arc<Objects> {
        self.0.loaded().await;
        &self.0
    }

    /// Does work whose answer promises that this node stays; `None` if it does not.
    async fn while_staying<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        let stays = || !self.0.is_leaving() && self.0.home(Kind::File).is_ok();
        if !stays() {
            return None;
        }

        self.loaded().await;
        let answer = work.await;
        // This node's evacuation may have passed the object before it was complete.
        stays().then_some(answer)
    }
}

fn unreadable() -> CallRejection {
    CallRejection::Unsupported("its JSON is unreadable".into())
}

impl Handler<IsStaying> for Answers {
    async fn handle(&self, _: &MemberId, _: IsStaying) -> Answer<Option<Vec<()>>> {
        Ok(self.while_staying(async { Vec::new() }).await)
    }
}

impl Handler<ReadPart> for Answers {
    async fn handle(&self, _: &MemberId, ReadPart { key, from }: ReadPart) -> Answer<PartAnswer> {
        let objects = self.loaded().await;
        let unknown = found_entry(key, 0);
        let entry = objects.entry(&unknown.id).unwrap_or(unknown);
        if !entry.is_valid() || entry.is_deleted() {
            return Ok(PartAnswer::Absent);
        }

        for source in [Source::Bucket, Source::Disk] {
            match objects.read_at(&source, &entry, from).await {
                Ok(Some(ObjectPart { bytes, length })) => return Ok(PartAnswer::Part { bytes: bytes.into(), length }),
                Ok(None) => {}
                Err(_) => return Ok(PartAnswer::Failed),
            }
        }
        Ok(PartAnswer::Absent)
    }
}

impl Handler<AddReport> for Answers {
    async fn handle(&self, _: &MemberId, AddReport { report }: AddReport) -> Answer<ReportAnswer> {
        let report: Report = from_json(&report).ok_or_else(unreadable)?;
        let sid = report.sid.clone();
        Ok(match self.while_staying(self.0.add_report(&sid, report)).await {
            Some(Ok(())) => ReportAnswer::Added(Blob::default()),
            Some(Err(_)) => ReportAnswer::Failed,
            None => ReportAnswer::Leaving,
        })
    }
}

impl Handler<KeepCopy> for Answers {
    async fn handle(&self, from: &MemberId, KeepCopy { entry }: KeepCopy) -> Answer<KeepAnswer> {
        let entry = from_json(&entry).filter(Entry::is_valid).ok_or_else(unreadable)?;
        let kept = self.while_staying(self.0.keep(from, entry)).await;
        Ok(kept.map_or(KeepAnswer::Leaving, |kept| kept.unwrap_or(KeepAnswer::Failed)))
    }
}

impl Handler<ConfirmCopies> for Answers {
    async fn handle(&self, _: &MemberId, ConfirmCopies { ids }: ConfirmCopies) -> Answer<Option<Vec<Option<u32>>>> {
        let objects = &self.0;
        let measure = async {
            let mut checksums = Vec::new();
            for id in ids {
                let found = match objects.entry(&id).filter(|entry| entry.is_held_by(objects.name())) {
                    Some(entry) => objects.measure(&entry, Depth::Length).await.unwrap_or(None),
                    None => None,
                };
                checksums.push(found.map(|(_, checksum)| checksum));
            }
            checksums
        };
        Ok(self.while_staying(measure).await)
    }
}

impl Handler<ApplyEntries> for Answers {
    async fn handle(&self, _: &MemberId, ApplyEntries { entries }: ApplyEntries) -> Answer<ApplyAnswer> {
        let objects = self.loaded().await;
        let entries: Vec<Entry> = from_json(&entries).ok_or_else(unreadable)?;
        let ids: Vec<String> = entries.iter().map(|entry| entry.id.clone()).collect();
        objects.registry.merge(entries);
        Ok(objects.check_all(&ids, Depth::Length).await.map_or(ApplyAnswer::Failed, |()| ApplyAnswer::Done))
    }
}

impl Handler<Reserve> for Answers {
    async fn handle(&self, _: &MemberId, Reserve { reservation }: Reserve) -> Answer<Option<Result<(), QuotaError>>> {
        let objects = self.loaded().await;
        Ok(objects.complete().await.ok().map(|()| objects.grant(reservation)))
    }
}

impl Handler<Release> for Answers {
    async fn handle(&self, _: &MemberId, Release { id }: Release) -> Answer<Confirmation> {
        self.loaded().await.reservations.lock().release(&id);
        Ok(Confirmation::Yes)
    }
}

impl Handler<GetVote> for Answers {
    async fn handle(&self, _: &MemberId, _: GetVote) -> Answer<Vote> {
        Ok(self.loaded().await.own_vote())
    }
}

impl Handler<CountConversions> for Answers {
    async fn handle(&self, _: &MemberId, _: CountConversions) -> Answer<Option<usize>> {
        Ok(self.while_staying(async { self.0.conversions.length() }).await.flatten())
    }
}

impl Handler<Convert> for Answers {
    async fn handle(&self, _: &MemberId, request: Convert) -> Answer<Option<Result<ChatFile, ConversionError>>> {
        Ok(self.while_staying(self.0.convert_here(&request.id, request.new)).await)
    }
}
