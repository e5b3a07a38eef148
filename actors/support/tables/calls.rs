//! Requests between the copies of a table. Each table is a service with its own topic.

use crate::digest::Digest;
use crate::table::Table;
use serde::{Deserialize, Serialize};
use starling_runtime::service::{Request, Service};
use std::marker::PhantomData;

/// Merges entries into the receiver's copy.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Merge {
    /// A JSON list.
    pub entries: String,
    /// The receiver now has all that the sender has.
    pub is_last: bool,
}

/// Compares the copies. The answer is that of [`Transfer::request`](crate::digest::Transfer::request).
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Compare {
    pub digest: Digest,
}

/// Makes the receiver compare its copy with the caller's again, and send what differs.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct SyncAgain;

/// One of these requests, for the table `T`.
#[derive(Debug, Serialize, Deserialize)]
#[serde(transparent, bound(serialize = "R: Serialize", deserialize = "R: Deserialize<'de>"))]
pub(crate) struct About<T, R> {
    pub request: R,
    table: PhantomData<fn() -> T>,
}

impl<T, R> From<R> for About<T, R> {
    fn from(request: R) -> Self {
        Self { request, table: PhantomData }
    }
}

impl<T: Table> Request for About<T, Merge> {
    const SERVICE: Service = Service::new(T::KEY, T::TOPIC);
    const NAME: Option<&'static str> = Some("Merge");

    type Answer = bool;
}

impl<T: Table> Request for About<T, Compare> {
    const SERVICE: Service = Service::new(T::KEY, T::TOPIC);
    const NAME: Option<&'static str> = Some("Compare");

    type Answer = Option<Vec<u8>>;
}

impl<T: Table> Request for About<T, SyncAgain> {
    const SERVICE: Service = Service::new(T::KEY, T::TOPIC);
    const NAME: Option<&'static str> = Some("SyncAgain");

    type Answer = bool;
}
