//! Tests of certificates in files.

use super::*;
use crate::testing::self_signed;
use std::fs::{self, Permissions};

const DAY: u64 = 24 * 3_600;

struct Folder(PathBuf);

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

impl Folder {
    fn new(name: &str) -> (Self, CertificateFiles) {
        let folder = std::env::temp_dir().join(format!("starling-certificates-{name}-{}", std::process::id()));
        fs::create_dir_all(&folder).expect("folder");
        let files =
            CertificateFiles { section: "tls", certificate: folder.join("cert.pem"), key: folder.join("key.pem") };
        (Self(folder), files)
    }
}

fn write(files: &CertificateFiles, chain: impl AsRef<[u8]>, key: impl AsRef<[u8]>) {
    fs::write(&files.certificate, chain).expect("certificate file");
    fs::write(&files.key, key).expect("key file");
    fs::set_permissions(&files.key, Permissions::from_mode(0o600)).expect("mode");
}

#[test]
fn files_are_read_as_windows_editors_save_them() {
    let (_folder, files) = Folder::new("encodings");
    let (chain, key) = self_signed(&["a.example.org"], unix_time(), DAY);
    let windows = |text: &str| format!("\u{feff}{}", text.replace('\n', "\r\n"));
    write(&files, windows(&chain), windows(&key));
    assert_eq!(files.load().expect("certificate").domains, ["a.example.org"]);
}

#[test]
fn errors_name_the_setting_and_the_remedy() {
    let (_folder, files) = Folder::new("errors");
    let error = || files.load().expect_err("wrong files").to_string();
    assert!(error().starts_with("cannot read tls.cert_file "), "{}", error());

    let (chain, key) = self_signed(&["a.example.org"], unix_time(), DAY);
    write(&files, &chain, "secret");
    let path = files.key.display();
    assert!(error().starts_with(&format!("tls.key_file {path} cannot be used: it has no private key")), "{}", error());
    assert!(!error().contains("secret"));

    write(&files, &chain, &key);
    fs::set_permissions(&files.key, Permissions::from_mode(0o644)).expect("mode");
    assert!(error().ends_with(&format!("chmod 600 {path}")), "{}", error());

    let (chain, key) = self_signed(&["a.example.org"], unix_time() - Duration::from_secs(4 * DAY), DAY);
    write(&files, chain, key);
    assert!(error().ends_with("has expired 3 days ago: renew it"), "{}", error());
}

#[tokio::test(start_paused = true)]
async fn changed_files_are_used_once_both_fit() {
    let (_folder, files) = Folder::new("reload");
    let (chain, key) = self_signed(&["old.example.org"], unix_time(), DAY);
    write(&files, &chain, &key);

    let certificates = Certificates::default();
    certificates.set(files.load().expect("certificate"));
    let watch = tokio::spawn(files.clone().watch(certificates.clone()));
    let names = async || {
        tokio::time::sleep(RELOAD_INTERVAL * 3).await;
        certificates.current().expect("certificate").domains
    };
    assert_eq!(names().await, ["old.example.org"]);

    let (new_chain, new_key) = self_signed(&["new.example.org"], unix_time(), DAY);
    write(&files, &new_chain, &key);
    assert_eq!(names().await, ["old.example.org"]);

    write(&files, &new_chain, &new_key);
    assert_eq!(names().await, ["new.example.org"]);
    watch.abort();
}
