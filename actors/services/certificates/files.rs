//! The certificate in the files of the settings `cert_file` and `key_file`.

use crate::certificate::{Certificate, PemError};
use crate::resolver::Certificates;
use starling_protocol::text_file::{EncodingError, decode};
use starling_runtime::clock;
use std::fs::File;
use std::io::Read as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Interval at which the files are read again.
const RELOAD_INTERVAL: Duration = Duration::from_secs(2);
/// Longest accepted file, bytes.
const FILE_BYTES_MAX: u64 = 1024 * 1024;

/// Paths of the two files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertificateFiles {
    /// The section with the two settings, for errors.
    pub section: &'static str,
    /// Certificate of this server, followed by those of its issuers.
    pub certificate: PathBuf,
    /// Its private key.
    pub key: PathBuf,
}

/// Reason why the files cannot be used. Each error names the setting and the file.
#[derive(Debug, thiserror::Error)]
pub enum FileError {
    /// The file cannot be read.
    #[error("cannot read {setting} {path}: {source}", path = path.display())]
    Read {
        /// Setting with the path.
        setting: String,
        /// The file.
        path: PathBuf,
        /// Error of the system.
        source: std::io::Error,
    },
    /// The file is not a text.
    #[error("cannot read {setting} {path}: {source}", path = path.display())]
    Encoding {
        /// Setting with the path.
        setting: String,
        /// The file.
        path: PathBuf,
        /// Place and cause.
        source: EncodingError,
    },
    /// Other users have access to the private key.
    #[error("{setting} {path} has mode {mode:03o}, but other users must have no access: chmod 600 {path}", path = path.display())]
    KeyMode {
        /// Setting with the path.
        setting: String,
        /// The file.
        path: PathBuf,
        /// Permission bits of the file.
        mode: u32,
    },
    /// The content is wrong.
    #[error("{setting} {path} cannot be used: {source}", path = path.display())]
    Content {
        /// Setting with the path.
        setting: String,
        /// The file.
        path: PathBuf,
        /// Cause.
        source: PemError,
    },
    /// Clients would refuse the certificate.
    #[error("the certificate in {setting} {path} has expired {days} days ago: renew it", path = path.display())]
    Expired {
        /// Setting with the path.
        setting: String,
        /// The file.
        path: PathBuf,
        /// Whole days since the end of its validity.
        days: u64,
    },
}

/// Content of the files, which has no `Debug` because of the private key.
#[derive(PartialEq, Eq)]
struct Content {
    chain: String,
    key: String,
}

impl CertificateFiles {
    /// Reads and checks both files.
    ///
    /// # Errors
    /// [`FileError`].
    pub fn load(&self) -> Result<Certificate, FileError> {
        self.certificate(&self.read()?, unix_time())
    }

    fn setting(&self, name: &str) -> String {
        format!("{}.{name}", self.section)
    }

    fn read(&self) -> Result<Content, FileError> {
        let chain = read(self.setting("cert_file"), &self.certificate)?.0;
        let (key, mode) = read(self.setting("key_file"), &self.key)?;
        if mode & 0o007 != 0 {
            return Err(FileError::KeyMode { setting: self.setting("key_file"), path: self.key.clone(), mode });
        }
        Ok(Content { chain, key })
    }

    fn certificate(&self, content: &Content, now: Duration) -> Result<Certificate, FileError> {
        let certificate = Certificate::from_pem(&content.chain, &content.key).map_err(|source| {
            let (setting, path) = match source {
                PemError::Key => (self.setting("key_file"), &self.key),
                PemError::Chain | PemError::Mismatch => (self.setting("cert_file"), &self.certificate),
            };
            FileError::Content { setting, path: path.clone(), source }
        })?;

        match now.checked_sub(certificate.validity.end) {
            None => Ok(certificate),
            Some(since) => Err(FileError::Expired {
                setting: self.setting("cert_file"),
                path: self.certificate.clone(),
                days: since.as_secs() / (24 * 3_600),
            }),
        }
    }

    /// Uses the certificate of the files for new connections whenever they change. If the new files are wrong, the
    /// previous certificate stays: tools that renew certificates do not replace both files at once.
    pub async fn watch(self, certificates: Certificates) {
        let mut used = self.read().ok();
        let mut last_error = String::new();
        loop {
            tokio::time::sleep(RELOAD_INTERVAL).await;
            let files = self.clone();
            let Ok(read) = tokio::task::spawn_blocking(move || files.read()).await else { return };

            let loaded = match read {
                Ok(content) if used.as_ref() == Some(&content) => continue,
                Ok(content) => self.certificate(&content, unix_time()).map(|certificate| (content, certificate)),
                Err(error) => Err(error),
            };

            match loaded {
                Ok((content, certificate)) => {
                    tracing::info!(file = %self.certificate.display(), "new connections use the changed certificate");
                    certificates.set(certificate);
                    used = Some(content);
                    last_error = String::new();
                }
                Err(error) => {
                    let error = error.to_string();
                    if error != last_error {
                        tracing::warn!(%error, "the changed certificate is not used, the previous one stays");
                        last_error = error;
                    }
                }
            }
        }
    }
}

/// Text and permission bits of a file.
fn read(setting: String, path: &Path) -> Result<(String, u32), FileError> {
    let read = || {
        let file = File::open(path)?;
        let mode = file.metadata()?.permissions().mode() & 0o777;
        let mut bytes = Vec::new();
        file.take(FILE_BYTES_MAX).read_to_end(&mut bytes)?;
        Ok((bytes, mode))
    };

    let (bytes, mode) =
        read().map_err(|source| FileError::Read { setting: setting.clone(), path: path.to_owned(), source })?;
    let text = decode(&bytes).map_err(|source| FileError::Encoding { setting, path: path.to_owned(), source })?;
    Ok((text, mode))
}

pub(crate) fn unix_time() -> Duration {
    Duration::from_millis(u64::try_from(clock::calendar().unix_ms).unwrap_or(0))
}

#[cfg(test)]
mod tests;
