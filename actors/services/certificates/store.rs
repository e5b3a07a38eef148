//! The ordered certificate and the account at the certificate authority, in the node's data directory. Both have private keys,
//! so that only the owner of the files can read them.

use crate::wire::AccountRecord;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

const FOLDER: &str = "tls";
const CERTIFICATE_FILE: &str = "certificate.pem";
const ACCOUNT_FILE: &str = "account.json";

/// Files of the node.
pub(crate) enum Store {
    Folder(PathBuf),
    /// Without a data directory, the files exist until the process ends.
    Memory(Mutex<BTreeMap<&'static str, Vec<u8>>>),
}

impl std::fmt::Debug for Store {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Folder(folder) => formatter.debug_tuple("Folder").field(folder).finish(),
            // The files have private keys.
            Self::Memory(_) => formatter.write_str("Memory"),
        }
    }
}

impl Store {
    pub(crate) fn new(data_dir: Option<PathBuf>) -> Self {
        data_dir.map_or_else(|| Self::Memory(Mutex::default()), |folder| Self::Folder(folder.join(FOLDER)))
    }

    /// The stored certificate of this ACME server, with its private key.
    pub(crate) fn certificate(&self, acme_url: &str) -> Option<String> {
        let text = String::from_utf8(self.read(CERTIFICATE_FILE)?).ok()?;
        let (first_line, pem) = text.split_once('\n')?;
        (first_line == acme_url).then(|| pem.to_owned())
    }

    /// Stores a certificate. The URL is before the first section of the file, where PEM allows any text.
    pub(crate) fn save_certificate(&self, acme_url: &str, pem: &str) {
        self.write(CERTIFICATE_FILE, format!("{acme_url}\n{pem}").as_bytes());
    }

    pub(crate) fn account(&self) -> Option<AccountRecord> {
        serde_json::from_slice(&self.read(ACCOUNT_FILE)?).ok()
    }

    pub(crate) fn save_account(&self, account: &AccountRecord) {
        if let Ok(text) = serde_json::to_vec(account) {
            self.write(ACCOUNT_FILE, &text);
        }
    }

    /// Removes an account that the ACME server does not know.
    pub(crate) fn remove_account(&self) {
        self.write(ACCOUNT_FILE, b"");
    }

    fn read(&self, name: &'static str) -> Option<Vec<u8>> {
        let path = match self {
            Self::Folder(folder) => folder.join(name),
            Self::Memory(files) => return files.lock().get(name).cloned(),
        };
        let read = fs::read(&path);
        if let Err(error) = &read
            && error.kind() != io::ErrorKind::NotFound
        {
            tracing::warn!(file = %path.display(), %error, "cannot read the file");
        }

        read.ok()
    }

    fn write(&self, name: &'static str, content: &[u8]) {
        match self {
            Self::Folder(folder) => {
                if let Err(error) = replace_file(folder, name, content) {
                    tracing::warn!(folder = %folder.display(), name, %error, "cannot store the file for the next start");
                }
            }
            Self::Memory(files) => {
                files.lock().insert(name, content.to_vec());
            }
        }
    }
}

/// Replaces a file, so that a crash leaves either the old or the new one.
fn replace_file(folder: &Path, name: &str, content: &[u8]) -> io::Result<()> {
    let draft = folder.join(format!("{name}.partial"));
    fs::DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
    // A draft that another process has left could have other permissions.
    let _ = fs::remove_file(&draft);
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&draft)?;
    file.write_all(content)?;
    file.sync_all()?;
    fs::rename(&draft, folder.join(name))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt as _;

    #[test]
    fn certificate_is_stored_for_its_owner_and_server_only() {
        let folder = std::env::temp_dir().join(format!("starling-certificate-store-{}", std::process::id()));
        let store = Store::new(Some(folder.clone()));
        assert_eq!(store.certificate("https://a/dir"), None);

        store.save_certificate("https://a/dir", "old");
        store.save_certificate("https://a/dir", "pem\n");
        assert_eq!(store.certificate("https://a/dir").as_deref(), Some("pem\n"));
        assert_eq!(store.certificate("https://staging/dir"), None);

        let mode = |path: PathBuf| fs::metadata(path).expect("file").permissions().mode() & 0o777;
        assert_eq!(mode(folder.join(FOLDER)), 0o700);
        assert_eq!(mode(folder.join(FOLDER).join(CERTIFICATE_FILE)), 0o600);
        fs::remove_dir_all(folder).expect("folder");
    }
}
