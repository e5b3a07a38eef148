//! A disk in memory. Each process gets one of its own, made from what the previous one has left.

use bytes::Bytes;
use futures_util::FutureExt;
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt, PutMode};
use parking_lot::{Mutex, MutexGuard};
use rand::{Rng, RngExt as _};
use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::sync::Arc;

pub(crate) const PAGE: usize = 4_096;
const SECTOR: usize = 512;

/// A deliberate bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Bug {
    /// The database is never synced.
    NoSync,
    /// A node drops its tombstones when it starts.
    ForgottenDeletions,
    /// No node takes a copy.
    NoCopies,
    /// A node that finds no other one applies its own retention at once.
    LoneRetention,
    /// A node trusts its clock when it starts.
    TrustedClock,
    /// No node answers a request for its vote.
    NoVotes,
    /// No node publishes its zone.
    NoZones,
}

/// The content of a file; missing pages are zero.
#[derive(Clone, Debug, Default)]
pub(crate) struct Pages {
    pub length: u64,
    pub pages: BTreeMap<usize, Arc<[u8; PAGE]>>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct File {
    pub written: Pages,
    pub synced: Pages,
}

#[derive(Debug, Default)]
pub(crate) struct State {
    /// The database's files, as indexes into `files`.
    pub names: BTreeMap<String, usize>,
    pub files: Vec<File>,
    /// object_store syncs and renames each file, so these never tear.
    pub objects: Arc<InMemory>,
    /// Deletions are not synced.
    pub deleted: BTreeMap<Path, Bytes>,
    pub is_full: bool,
    /// Writes until the power fails; 0 once it has.
    pub writes_left: Option<u32>,
    pub bug: Option<Bug>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Disk(Arc<Mutex<State>>);

impl Disk {
    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }

    pub(crate) fn has_power(&self) -> bool {
        self.state().writes_left != Some(0)
    }

    /// Counts one write, which fails without power, and on a full disk if it needs space.
    pub(crate) fn for_write(&self, needs_space: bool) -> io::Result<MutexGuard<'_, State>> {
        let mut state = self.state();
        state.writes_left =
            state.writes_left.map(|left| left.checked_sub(1).ok_or(ErrorKind::BrokenPipe)).transpose()?;
        if needs_space && state.is_full { Err(ErrorKind::StorageFull.into()) } else { Ok(state) }
    }

    pub(crate) fn object(&self, key: &str) -> Option<Bytes> {
        self.state().objects.get(&key.into()).now_or_never()?.ok()?.bytes().now_or_never()?.ok()
    }

    /// A disk with only the synced writes.
    pub(crate) fn snapshot(&self) -> Self {
        let state = self.state();
        let files =
            state.files.iter().map(|file| File { written: file.synced.clone(), synced: file.synced.clone() }).collect();
        Self(Arc::new(Mutex::new(State {
            names: state.names.clone(),
            files,
            objects: state.objects.fork().into(),
            ..State::default()
        })))
    }

    /// Cuts the power, and returns the disk with some sectors of the unsynced writes and some of the deleted files.
    pub(crate) fn crash(&self, random: &mut impl Rng) -> Self {
        let disk = self.snapshot();
        let mut before = self.state();
        let mut after = disk.state();
        before.writes_left = Some(0);
        after.is_full = before.is_full;

        for (File { written, .. }, file) in before.files.iter().zip(&mut after.files) {
            if random.random() {
                file.synced.length = written.length;
            }

            for (number, page) in
                written.pages.iter().filter(|(number, page)| file.written.pages.get(number) != Some(page))
            {
                let torn = Arc::make_mut(file.synced.pages.entry(*number).or_insert_with(|| Arc::new([0; PAGE])));
                for (old, new) in torn.chunks_mut(SECTOR).zip(page.chunks(SECTOR)) {
                    if random.random() {
                        old.copy_from_slice(new);
                    }
                }
            }

            file.synced.pages.split_off(&(file.synced.length as usize).div_ceil(PAGE));
            file.written = file.synced.clone();
        }

        for (path, bytes) in &before.deleted {
            if random.random() {
                after.objects.put_opts(path, bytes.clone().into(), PutMode::Create.into()).now_or_never();
            }
        }

        drop(after);
        disk
    }
}
