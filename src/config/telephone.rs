//! The section `telephone`: the SIP ports, and the accounts at providers.

use super::error::ConfigError;
use super::section::PortRange;
use serde::{Deserialize, Serialize};
use starling_telephone::{Prompts, Provider};
use std::net::IpAddr;
use std::path::Path;

/// The section `telephone`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Telephone {
    /// SIP over UDP and TCP; 0 = closed.
    pub port: u16,
    /// SIP over TLS, with the certificate of HTTPS; 0 = closed.
    pub tls_port: u16,
    /// UDP ports for sound. Each call takes an even one.
    pub rtp_ports: PortRange,
    /// The IP address of these ports; empty = all of IPv4, or loopback in development mode.
    pub bind_address: String,
    /// The IP address at which providers reach them; empty = that of media.
    pub address: String,
    /// Calls of this node at a time.
    pub calls_max: u16,
    /// Folder with WAV files that replace prompts; empty = none.
    pub prompts: String,
    /// The accounts.
    pub providers: Vec<Provider>,
}

impl Default for Telephone {
    fn default() -> Self {
        let (bind_address, address, prompts, providers) = Default::default();
        Self {
            port: 0,
            tls_port: 0,
            rtp_ports: PortRange { first: 10_000, last: 11_999 },
            bind_address,
            address,
            calls_max: 500,
            prompts,
            providers,
        }
    }
}

impl Telephone {
    /// The numbers that invitations show.
    #[must_use]
    pub fn numbers(&self) -> Vec<String> {
        self.providers.iter().map(|provider| provider.number.clone()).filter(|number| !number.is_empty()).collect()
    }

    /// The built-in prompts, with those of the folder in their place.
    pub(crate) fn read_prompts(&self) -> Result<Prompts, ConfigError> {
        let mut prompts = Prompts::default();
        let folder = Path::new(&self.prompts);
        let wrong = |path: &Path, problem: &dyn std::fmt::Display| {
            ConfigError::Telephone(format!("prompts: {}: {problem}", path.display()))
        };

        if self.prompts.is_empty() {
            return Ok(prompts);
        }

        for entry in folder.read_dir().map_err(|error| wrong(folder, &error))? {
            let path = entry.map_err(|error| wrong(folder, &error))?.path();
            let name = path.file_stem().unwrap_or_default().to_string_lossy().to_lowercase();
            // File managers and Kubernetes add hidden entries.
            if !name.starts_with('.') {
                let file = std::fs::File::open(&path).map_err(|error| wrong(&path, &error))?;
                prompts.replace(&name, std::io::BufReader::new(file)).map_err(|problem| wrong(&path, &problem))?;
            }
        }

        Ok(prompts)
    }

    pub(super) fn add_errors(&self, has_certificate: bool, errors: &mut Vec<ConfigError>) {
        let is_address = |text: &str| text.is_empty() || text.parse::<IpAddr>().is_ok();
        let PortRange { first, last } = self.rtp_ports;
        let checks = [
            (self.tls_port == 0 || has_certificate, "tls_port needs a certificate: set tls.domain or tls.cert_file"),
            (
                self.tls_port == 0 || ![0, self.tls_port].contains(&self.port),
                "tls_port needs telephone.port, and must differ from it",
            ),
            (0 < first && first < last, "rtp_ports must be a range such as \"10000-11999\""),
            (is_address(&self.bind_address), "bind_address must be an IP address"),
            (
                is_address(&self.address) && !self.address.parse::<IpAddr>().is_ok_and(|ip| ip.is_unspecified()),
                "address must be an IP address that providers can reach",
            ),
            (self.calls_max > 0, "calls_max must be at least 1"),
        ];

        errors.extend(
            checks.into_iter().filter(|(is_valid, _)| !is_valid).map(|(_, rule)| ConfigError::Telephone(rule.into())),
        );

        for (at, provider) in self.providers.iter().enumerate() {
            let is_repeated = self.providers[..at].iter().any(|other| other.name == provider.name);
            let problem = provider.problem().or_else(|| is_repeated.then(|| "name is used twice".into()));
            errors.extend(problem.map(|problem| ConfigError::Telephone(format!("providers[{at}]: {problem}"))));
        }
    }
}
