//! The error of a start.

use super::http_servers::ListenError;
use super::stored_data::DataError;
use crate::cluster::AdvertiseError;
use crate::config::ConfigError;
use crate::telemetry::LevelError;
use starling_certificates::FileError;
use starling_cluster::JoinError;
use starling_cluster::identity::IdentityError;
use starling_cluster::key::KeyError;
use starling_media::worker::MediaStartError;
use starling_runtime::service::DuplicateRoute;
use starling_storage::StorageError;

/// Reason why a node does not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// A setting is invalid.
    #[error("configuration: {0}")]
    Config(#[from] ConfigError),
    /// The log level is unknown.
    #[error("configuration: {0}")]
    Level(#[from] LevelError),
    /// The filters for media exclude all addresses.
    #[error("rtc.interfaces and rtc.ips select no address of this machine, which has {machine}")]
    NoMediaAddress {
        /// Network interfaces with their addresses.
        machine: String,
    },
    /// The shared storage cannot be used.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The stored data are another cluster's, or outdated.
    #[error(transparent)]
    Data(#[from] DataError),
    /// The media plane does not start.
    #[error(transparent)]
    Media(#[from] MediaStartError),
    /// The rooms do not start.
    #[error("rooms cannot start")]
    Rooms(#[from] starling_rooms::StartError),
    /// Two services claim the same messages.
    #[error(transparent)]
    Routes(#[from] DuplicateRoute),
    /// The telephone service does not start.
    #[error("the telephone service cannot start: {0}")]
    Telephone(std::io::Error),
    /// The cluster key cannot be read.
    #[error(transparent)]
    ClusterKey(#[from] KeyError),
    /// The node has no id.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// The address for other nodes cannot be resolved.
    #[error(transparent)]
    Advertise(#[from] AdvertiseError),
    /// The node cannot join its cluster.
    #[error(transparent)]
    Join(#[from] JoinError),
    /// A port cannot be opened.
    #[error(transparent)]
    Listen(#[from] ListenError),
    /// The certificate of the HTTPS port cannot be used.
    #[error(transparent)]
    Certificate(#[from] FileError),
    /// Settings name servers that cannot be verified.
    #[error("HTTPS is needed for {settings}, but {cause}")]
    Roots {
        /// Names of the settings.
        settings: String,
        /// The reason why there are no root certificates.
        cause: starling_http_client::RootsError,
    },
}
