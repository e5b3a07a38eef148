//! Reserves space for uploads. One node grants all reservations of a room, so that uploads through different nodes count together.

use crate::files::FileError;
use crate::quota::{QuotaError, Reservation};
use crate::service::{Objects, now_ms};
use crate::wire::{Release, Reserve};
use starling_cluster::member::{LinkState, MemberId};
use starling_runtime::clock;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Age at which a running upload renews its reservation.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(10);

impl Objects {
    /// Decides a reservation at this node.
    pub(crate) fn grant(&self, reservation: Reservation) -> Result<(), QuotaError> {
        let catalog = self.catalog();
        let mut reservations = self.reservations.lock();
        reservations.prune(clock::now(), |id| catalog.get(id).is_some() || catalog.is_deleted(id));

        let stored = catalog.of_room(&reservation.room);
        reservations.reserve(reservation, stored, self.config.uploads.room_bytes_max, clock::now(), now_ms())
    }
}

/// The space of a running upload. Dropping it releases the space, unless the file is stored.
pub(crate) struct UploadSpace {
    objects: Arc<Objects>,
    reservation: Reservation,
    /// The node that has granted the reservation, or is being asked.
    grantor: Option<MemberId>,
    granted_at: Instant,
}

impl UploadSpace {
    pub(crate) async fn reserve(objects: &Arc<Objects>, reservation: Reservation) -> Result<Self, FileError> {
        let bytes = reservation.bytes;
        let mut space = Self { objects: Arc::clone(objects), reservation, grantor: None, granted_at: clock::now() };
        space.resize(bytes).await?;
        Ok(space)
    }

    /// Makes sure that the bytes received so far have space.
    pub(crate) async fn cover(&mut self, received: u64) -> Result<(), QuotaError> {
        if received > self.reservation.bytes {
            // The margin saves a call for each piece of a body without a length.
            if self.resize(received + received / 4).await.is_err() {
                self.resize(received).await?;
            }
        } else if clock::now() >= self.granted_at + RENEWAL_INTERVAL {
            self.resize(self.reservation.bytes).await?;
        }
        Ok(())
    }

    /// Asks the nodes in an order that is the same everywhere. Silent nodes are skipped.
    pub(crate) async fn resize(&mut self, bytes: u64) -> Result<(), QuotaError> {
        let reservation = Reservation { bytes, ..self.reservation.clone() };
        let view = Arc::clone(&self.objects.cluster.view().borrow());
        let nodes = starling_placement::ranked(&view, &reservation.room, |member| {
            matches!(member.link, LinkState::Own | LinkState::Up)
        });

        let mut decision = None;
        for node in nodes.iter().take_while(|node| **node != self.objects.me) {
            self.grantor = Some(node.clone());
            let call = Reserve { reservation: reservation.clone() };
            if let Ok(Some(answer)) = self.objects.call(node, call).await {
                decision = Some(answer);
                break;
            }
        }

        decision.unwrap_or_else(|| {
            self.grantor = Some(self.objects.me.clone());
            self.objects.grant(reservation)
        })?;

        self.reservation.bytes = bytes;
        self.granted_at = clock::now();
        Ok(())
    }

    /// Leaves the reservation of a stored file in place until the grantor's catalog has that file.
    pub(crate) fn keep(mut self) {
        self.grantor = None;
    }
}

impl Drop for UploadSpace {
    fn drop(&mut self) {
        let Some(grantor) = self.grantor.take() else { return };
        let id = std::mem::take(&mut self.reservation.id);
        self.objects.reservations.lock().release(&id);

        if grantor != self.objects.me {
            let objects = Arc::clone(&self.objects);
            tokio::spawn(async move { objects.call(&grantor, Release { id }).await });
        }
    }
}
