//! Errors of a configuration whose settings are invalid.

use starling_protocol::keys::KeyRingError;

/// A setting is out of its limits, or contradicts another one.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    /// The default bucket of recordings is described wrongly.
    #[error("egress.storage: {0}")]
    EgressStorage(String),
    /// No API key, which every token needs.
    #[error("no API keys: set keys in the configuration file, --keys, --key-file or LIVEKIT_KEYS, or start with --dev")]
    NoKeys,
    /// An API key is invalid.
    #[error(transparent)]
    Keys(#[from] KeyRingError),
    /// Strangers know a secret, or can guess it.
    #[error("{setting}: the secret of {key:?} {weakness}; replace it with one from `starling generate-keys`")]
    WeakSecret {
        /// Path of the setting.
        setting: &'static str,
        /// The API key or the application.
        key: String,
        /// The reason.
        weakness: &'static str,
    },
    /// The data directory has no default.
    #[error("data_dir is not set, and this user has no home directory: name a directory, or `none` to store nothing")]
    NoDataDir,
    /// No rule selects among the accounts of the OpenID Connect provider.
    #[error(
        "meetings.openid needs domains or groups to select who may log in; domains: [\"*\"] admits every account at the \
         provider"
    )]
    OpenIdAdmitsAll,
    /// A port range is empty.
    #[error("{name}: the port range {first}-{last} must be ascending and start above 0")]
    Range {
        /// Path of the setting.
        name: &'static str,
        /// First port.
        first: u16,
        /// Last port.
        last: u16,
    },
    /// Two services have the same port.
    #[error("{first} and {second} both use port {port}")]
    SamePort {
        /// Path of one setting.
        first: &'static str,
        /// Path of the other setting.
        second: &'static str,
        /// The port.
        port: u16,
    },
    /// A setting is out of its limits.
    #[error("{name} is {value}, but must be {bounds}")]
    Bounds {
        /// Path of the setting.
        name: &'static str,
        /// Its value.
        value: String,
        /// Accepted values.
        bounds: &'static str,
    },
    /// A setting of the telephone is wrong.
    #[error("telephone.{0}")]
    Telephone(String),
    /// A setting of the scaling policy is missing or wrong.
    #[error("{setting} {problem}")]
    Scaling {
        /// Path of the setting.
        setting: String,
        /// Rest of the sentence.
        problem: String,
    },
    /// A node without a cluster key cannot authenticate to its seeds.
    #[error(
        "cluster.seeds is set but there is no cluster key: make one with `starling cluster-key > cluster.key` and give \
         it to every node by --cluster-key-file, cluster.key_file or STARLING_CLUSTER_KEY"
    )]
    SeedsWithoutKey,
    /// Only one of the two would be used.
    #[error("cluster.key and cluster.key_file are both set; give one of them")]
    TwoClusterKeys,
    /// Only one of the two would be used.
    #[error("tls.domain and tls.cert_file are both set; give one of them")]
    TwoCertificates,
    /// The timeout of clients would end before they send their first ping.
    #[error("signal.ping_timeout is {timeout} s, but must be longer than signal.ping_interval, which is {interval} s")]
    Ping {
        /// Interval, seconds.
        interval: u32,
        /// Timeout, seconds.
        timeout: u32,
    },
}
