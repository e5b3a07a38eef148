//! Source of the certificate for the HTTPS port, or else for `turn.tls_port`: files, or the certificate authority of `tls.acme_url`.

use crate::cluster::data_dir;
use crate::config::Config;
use starling_certificates::{AcmeSettings, CertificateFiles, Certificates, ChallengeKind, FileError, Issuer};
use starling_cluster::member::NodeId;
use starling_cluster::messaging::ClusterHandle;
use std::sync::Arc;
use tokio::task::JoinHandle;

/// The certificate of this node, and its source.
#[derive(Debug)]
pub(crate) struct HttpsCertificate {
    pub(crate) certificates: Certificates,
    files: Option<CertificateFiles>,
    /// Orders the certificate, and answers the other nodes about it.
    pub(crate) issuer: Option<Issuer>,
}

impl HttpsCertificate {
    /// Reads the configured files, or the certificate that was ordered before.
    ///
    /// # Errors
    /// [`FileError`] if the configured files cannot be used.
    pub(crate) fn load(config: &Config, node_id: &NodeId) -> Result<Self, FileError> {
        let certificates = Certificates::default();
        let mut files = config.tls.files();
        if let Some(files) = &files {
            certificates.set(files.load()?);
        } else if let Some(of_turn) = config.turn_certificate_files()
            && let Ok(certificate) = of_turn.load()
        {
            // Unusable files of TURN are among the warnings of the start.
            certificates.set(certificate);
            files = Some(of_turn);
        }

        let tls = &config.tls;
        // The certificate authority does not reach a port that the system chooses.
        let challenges = [(tls.port, ChallengeKind::TlsAlpn), (tls.redirect_port, ChallengeKind::Http)];
        let settings = || AcmeSettings {
            domains: tls.domain.clone(),
            challenges: challenges.into_iter().filter(|(port, _)| *port != 0).map(|(_, kind)| kind).collect(),
            email: tls.email.clone(),
            url: tls.acme_url.clone(),
            external_account: tls.external_account(),
        };

        let issuer = (!tls.domain.is_empty())
            .then(|| Issuer::new(settings(), node_id.clone(), data_dir(config), certificates.clone()));
        Ok(Self { certificates, files, issuer })
    }

    /// Starts the task that renews the certificate, or reads changed files.
    pub(crate) fn renew(self, cluster: Arc<dyn ClusterHandle>) -> Option<JoinHandle<()>> {
        let Self { certificates, files, issuer } = self;
        let issuer = issuer.map(|issuer| tokio::spawn(issuer.run(cluster)));
        issuer.or_else(|| files.map(|files| tokio::spawn(files.watch(certificates))))
    }
}
