//! Finds the problems of this node that need an operator, and publishes them in its metadata, its metrics and its log.

use super::address_watch::AddressWatch;
use super::lasting::Lasting;
use super::unlisted_proxy::UnlistedProxy;
use crate::has_program;
use rustix::fs::{Access, access};
use starling_certificates::{Certificates, Validity};
use starling_cluster::Cluster;
use starling_cluster::member::{Problem, Role};
use starling_cluster::messaging::ClusterHandle;
use starling_runtime::clock;
use starling_storage::{BucketError, Storage, log_failure};
use starling_telephone::Telephone;
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

const INTERVAL: Duration = Duration::from_secs(2);
const DISK_TIMEOUT: Duration = Duration::from_secs(10);
/// Interval of the bucket's check while it succeeds. Each check is one request.
const BUCKET_INTERVAL: Duration = Duration::from_secs(10);
const BUCKET_TIMEOUT: Duration = Duration::from_secs(10);
/// Free space below which large chat files are refused.
const FREE_BYTES_MIN: u64 = 50_000_000;
/// With less than this and a quarter of its validity left, a certificate should have been renewed.
const RENEWED_BEFORE: Duration = Duration::from_secs(10 * 24 * 3_600);

/// The parts of a node that can have a problem.
#[derive(Debug)]
pub(crate) struct Parts {
    pub(crate) cluster: Cluster,
    pub(crate) address: AddressWatch,
    pub(crate) storage: Arc<Storage>,
    pub(crate) data_dir: Option<PathBuf>,
    pub(crate) certificates: Certificates,
    /// Whether the node orders its certificate.
    pub(crate) has_domain: bool,
    pub(crate) lacks_capacity: bool,
    pub(crate) telephone: Arc<Telephone>,
    pub(crate) unlisted_proxy: Arc<UnlistedProxy>,
}

/// A problem in words for operators.
pub(crate) fn describe(problem: Problem) -> &'static str {
    match problem {
        Problem::NoSeed => {
            "it is alone and reaches none of its seeds; check cluster.seeds, the cluster key, and TCP to the cluster port"
        }
        Problem::NoGossip => {
            "a seed accepts it, but it stays alone; check UDP to the cluster port, and cluster.advertise of both nodes"
        }
        Problem::AddressLost => "its machine no longer has the address in cluster.advertise or cluster.bind",
        Problem::DiskFull => "the disk of its data_dir is full",
        Problem::DiskUnwritable => "its data_dir cannot be written",
        Problem::BucketUnreadable => "it cannot read its bucket; check the service, its address and the credentials",
        Problem::BucketUnwritable => "its bucket does not exist, or cannot be written",
        Problem::ForeignBucket => "its bucket belongs to another cluster, and is not used",
        Problem::NoFfmpeg => "it has the role transcode, but ffmpeg is not installed",
        Problem::NoCertificate => "it has not obtained a certificate; its log has the reason",
        Problem::CertificateExpires => "its certificate expires soon or has expired, and was not renewed",
        Problem::NotRegistered => "it cannot register with a telephone provider",
        Problem::NoCapacity => "its capacity is too small for a single room; its log has the minimum",
        Problem::UnlistedProxy => "its proxy is not in trusted_proxies; its log has the address",
        Problem::Unknown => "its log has the reason",
    }
}

impl Parts {
    /// Runs until the task is aborted. Disk and bucket have loops of their own, because they can hang.
    pub(crate) async fn watch(self) {
        let [disk, bucket] = [(); 2].map(|()| watch::Sender::new(None));
        tokio::join!(self.watch_disk(&disk), self.watch_bucket(&bucket), self.publish([&disk, &bucket]));
    }

    async fn publish(&self, of_storage: [&watch::Sender<Option<Problem>>; 2]) {
        let mut lasting = Lasting::default();
        let mut published = BTreeSet::new();
        loop {
            let found = self.found().into_iter().chain(of_storage.map(|problem| *problem.borrow())).flatten();
            let problems = lasting.update(found.collect(), clock::now());
            for problem in problems.difference(&published) {
                tracing::error!(problem = problem.name(), "the node has a problem: {}", describe(*problem));
            }
            for problem in published.difference(&problems) {
                tracing::info!(problem = problem.name(), "a problem of the node is over");
            }

            for problem in Problem::ALL {
                let gauge = metrics::gauge!("starling_node_problem", "problem" => problem.name());
                gauge.set(f64::from(problems.contains(&problem)));
            }
            self.cluster.set_problems(problems.clone());
            published = problems;
            sleep(INTERVAL).await;
        }
    }

    fn found(&self) -> [Option<Problem>; 7] {
        let view = Arc::clone(&self.cluster.view().borrow());
        let metadata = view.alive(&view.me).and_then(|me| me.metadata.as_ref());
        let stores = self.data_dir.is_some() || self.storage.shared().is_some();
        let composes = stores && metadata.is_some_and(|metadata| metadata.roles.contains(&Role::Transcode));

        let of_certificate = match self.certificates.current() {
            Some(certificate) => is_overdue(certificate.validity()).then_some(Problem::CertificateExpires),
            None => self.has_domain.then_some(Problem::NoCertificate),
        };

        [
            self.cluster.seed_problem(),
            self.address.is_lost().then_some(Problem::AddressLost),
            (composes && !has_program("ffmpeg")).then_some(Problem::NoFfmpeg),
            of_certificate,
            self.lacks_capacity.then_some(Problem::NoCapacity),
            self.telephone.has_failed_registration().then_some(Problem::NotRegistered),
            self.unlisted_proxy.is_present(clock::now()).then_some(Problem::UnlistedProxy),
        ]
    }

    async fn watch_disk(&self, found: &watch::Sender<Option<Problem>>) {
        let Some((folder, store)) = self.data_dir.as_ref().zip(self.storage.directory()) else { return };
        loop {
            let folder = folder.clone();
            let store = store.clone();
            report_probe(move || check_disk(&folder, store.free_bytes()), found).await;
            sleep(INTERVAL).await;
        }
    }

    async fn watch_bucket(&self, found: &watch::Sender<Option<Problem>>) {
        while self.storage.shared().is_some() {
            let checked = timeout(BUCKET_TIMEOUT, self.storage.check_bucket()).await;
            let problem = match &checked {
                Ok(Ok(())) => None,
                Ok(Err(BucketError::Unwritable(_))) => Some(Problem::BucketUnwritable),
                Ok(Err(BucketError::Foreign(_))) => Some(Problem::ForeignBucket),
                Ok(Err(BucketError::Unreadable(_) | BucketError::Damaged)) | Err(_) => Some(Problem::BucketUnreadable),
            };

            if found.send_replace(problem) != problem
                && let Ok(Err(error)) = &checked
            {
                log_failure(if problem == Some(Problem::BucketUnwritable) { "write" } else { "read" }, "bucket", error);
            }
            sleep(if problem.is_some() { INTERVAL } else { BUCKET_INTERVAL }).await;
        }
    }
}

/// Runs a probe of the disk to its end, so that a disk that hangs holds only one thread.
async fn report_probe(
    probe: impl FnOnce() -> Option<Problem> + Send + 'static,
    found: &watch::Sender<Option<Problem>>,
) {
    let mut running = tokio::task::spawn_blocking(probe);
    let result = match timeout(DISK_TIMEOUT, &mut running).await {
        Ok(result) => result,
        Err(_) => {
            found.send_replace(Some(Problem::DiskUnwritable));
            running.await
        }
    };
    found.send_replace(result.unwrap_or(Some(Problem::DiskUnwritable)));
}

fn is_overdue(validity: Validity) -> bool {
    let left = validity.end.saturating_sub(Duration::from_millis(clock::calendar().unix_ms.unsigned_abs()));
    left <= RENEWED_BEFORE.min(validity.end.saturating_sub(validity.start) / 4)
}

/// Writes a file without a name, so that nothing is left after a crash.
fn check_disk(folder: &Path, free_bytes: u64) -> Option<Problem> {
    let written = match File::options().write(true).custom_flags(libc::O_TMPFILE).open(folder) {
        Ok(mut file) => file.write_all(b"test"),
        Err(error) if error.raw_os_error() == Some(libc::EOPNOTSUPP) => {
            access(folder, Access::WRITE_OK).map_err(io::Error::from)
        }
        Err(error) => Err(error),
    };

    match written.map_err(|error| error.raw_os_error()) {
        // The limit of open files is a fault of its own.
        Ok(()) | Err(Some(libc::EMFILE | libc::ENFILE)) => (free_bytes < FREE_BYTES_MIN).then_some(Problem::DiskFull),
        Err(Some(libc::ENOSPC | libc::EDQUOT)) => Some(Problem::DiskFull),
        Err(_) => Some(Problem::DiskUnwritable),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn probe_that_panics_reports_an_unwritable_disk() {
        let found = watch::Sender::new(None);
        report_probe(|| panic!("a deliberate failure"), &found).await;
        assert_eq!(*found.borrow(), Some(Problem::DiskUnwritable));
    }

    #[tokio::test(start_paused = true)]
    async fn probe_that_hangs_reports_an_unwritable_disk_until_it_returns() {
        let found = watch::Sender::new(None);
        let (release, released) = std::sync::mpsc::channel();
        let observe = async {
            tokio::time::advance(DISK_TIMEOUT).await;
            found.subscribe().wait_for(|problem| *problem == Some(Problem::DiskUnwritable)).await.unwrap();
            release.send(None).unwrap();
        };

        tokio::join!(report_probe(move || released.recv().unwrap(), &found), observe);
        assert_eq!(*found.borrow(), None);
    }
}
