//! The account at the certificate authority. The nodes share one: Google accepts each key of an external account only once,
//! and only the account that ordered a certificate may name it in `replaces`.

use crate::acme::AcmeSettings;
use crate::store::Store;
use crate::wire::AccountRecord;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use instant_acme::{Account, AccountBuilder, Error as AcmeError, ExternalAccountKey, NewAccount};
use parking_lot::Mutex;
use std::sync::Arc;

/// Key with which a new account is bound to a customer of the certificate authority (RFC 8555 §7.3.4).
#[derive(Clone)]
pub struct ExternalAccount {
    key_id: String,
    hmac_key: Vec<u8>,
}

impl ExternalAccount {
    /// `None` unless `hmac_key` is a key in base64url or base64, with or without padding.
    #[must_use]
    pub fn new(key_id: &str, hmac_key: &str) -> Option<Self> {
        let text = hmac_key.trim().trim_end_matches('=').replace('+', "-").replace('/', "_");
        let hmac_key = URL_SAFE_NO_PAD.decode(text).ok().filter(|key| !key.is_empty())?;
        Some(Self { key_id: key_id.trim().to_owned(), hmac_key })
    }
}

impl std::fmt::Debug for ExternalAccount {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("ExternalAccount").field("key_id", &self.key_id).finish_non_exhaustive()
    }
}

impl AccountRecord {
    /// Whether orders with these settings use the account. A bound account outlives a change of the contact and the removal
    /// of its key from the settings, because the key may not be valid for another account.
    fn fits(&self, settings: &AcmeSettings) -> bool {
        let has_key = settings.external_account.as_ref().is_none_or(|external| external.key_id == self.key_id);
        self.acme_url == settings.url && has_key && (self.email == settings.email || !self.key_id.is_empty())
    }
}

/// The account that this node uses, and its file.
#[derive(Debug)]
pub(crate) struct Accounts {
    settings: AcmeSettings,
    store: Arc<Store>,
    current: Mutex<Option<AccountRecord>>,
}

impl Accounts {
    /// Uses the stored account, if it fits the settings.
    pub(crate) fn new(settings: AcmeSettings, store: Arc<Store>) -> Self {
        let current = Mutex::new(store.account().filter(|account| account.fits(&settings)));
        Self { settings, store, current }
    }

    pub(crate) fn record(&self) -> Option<AccountRecord> {
        self.current.lock().clone()
    }

    /// Uses the account of another node, unless this node has one.
    pub(crate) fn adopt(&self, offered: Option<&AccountRecord>) {
        let mut current = self.current.lock();
        if let Some(offered) = offered.filter(|offered| current.is_none() && offered.fits(&self.settings)) {
            *current = Some(offered.clone());
            let store = Arc::clone(&self.store);
            let offered = offered.clone();
            tokio::task::spawn_blocking(move || store.save_account(&offered));
        }
    }

    /// Removes an account that the ACME server does not know.
    pub(crate) fn remove(&self) {
        *self.current.lock() = None;
        self.store.remove_account();
    }

    /// The node's account, or a new one.
    pub(crate) async fn open(&self, builder: AccountBuilder) -> Result<Account, AcmeError> {
        let AcmeSettings { url, email, external_account, .. } = &self.settings;
        let contact = format!("mailto:{email}");
        let contact: &[&str] = if email.is_empty() { &[] } else { &[&contact] };
        if let Some(record) = self.record()
            && let Ok(credentials) = serde_json::from_str(&record.credentials.to_string())
        {
            let account = builder.from_credentials(credentials).await?;
            if record.email != *email {
                match account.update_contacts(contact).await {
                    Ok(()) => self.save(AccountRecord { email: email.clone(), ..record }),
                    Err(error) => tracing::warn!(%error, "the certificate authority keeps the previous tls.email"),
                }
            }
            return Ok(account);
        }

        let new = NewAccount { contact, terms_of_service_agreed: true, only_return_existing: false };
        let key = external_account.as_ref().map(|key| ExternalAccountKey::new(key.key_id.clone(), &key.hmac_key));
        let (account, credentials) = builder.create(&new, url.clone(), key.as_ref()).await?;
        let key_id = external_account.as_ref().map(|key| key.key_id.clone()).unwrap_or_default();
        let credentials = serde_json::to_value(credentials)?;
        self.save(AccountRecord { acme_url: url.clone(), email: email.clone(), key_id, credentials });

        Ok(account)
    }

    fn save(&self, record: AccountRecord) {
        self.store.save_account(&record);
        *self.current.lock() = Some(record);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hmac_key_is_read_in_both_alphabets_and_never_shown() {
        for text in ["-_-_AQ", "-_-_AQ==", "+/+/AQ==", " -_-_AQ\n"] {
            let external = ExternalAccount::new("kid", text).expect(text);
            assert_eq!(external.hmac_key, [0xfb, 0xff, 0xbf, 1]);
            assert_eq!(format!("{external:?}"), r#"ExternalAccount { key_id: "kid", .. }"#);
        }
        for text in ["", "==", "a", "two words", "kid:AQAB"] {
            assert!(ExternalAccount::new("kid", text).is_none(), "{text}");
        }
    }

    #[test]
    fn account_fits_its_server_contact_and_key() {
        let released = r#"{"acme_url": "https://a/dir", "email": "a@example.org", "credentials": {"id": "1"}}"#;
        let released: AccountRecord = serde_json::from_str(released).expect("account");
        let bound = AccountRecord { key_id: "one".to_owned(), ..released.clone() };
        for (url, email, key_id, expected) in [
            ("https://a/dir", "a@example.org", None, [true, true]),
            ("https://b/dir", "a@example.org", None, [false, false]),
            ("https://a/dir", "b@example.org", None, [false, true]),
            ("https://a/dir", "a@example.org", Some("one"), [false, true]),
            ("https://a/dir", "a@example.org", Some("two"), [false, false]),
        ] {
            let settings = AcmeSettings {
                domains: Vec::new(),
                challenges: Vec::new(),
                email: email.to_owned(),
                url: url.to_owned(),
                external_account: key_id.and_then(|key_id| ExternalAccount::new(key_id, "AQAB")),
            };
            assert_eq!([released.fits(&settings), bound.fits(&settings)], expected, "{settings:?}");
        }
    }
}
