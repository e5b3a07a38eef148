//! The setting `data_dir`: its default, and the choice to store nothing.

use super::Config;
use super::error::ConfigError;
use std::path::{Path, PathBuf};

/// Value of `data_dir` for a node that stores nothing.
const NONE: &str = "none";
/// Default of root, and the directory of the systemd unit, the image and the chart.
pub const SYSTEM_DATA_DIR: &str = "/var/lib/starling";

/// The user who runs a node.
#[derive(Clone, Debug, Default)]
pub struct SystemUser {
    /// Whether the user is root.
    pub is_root: bool,
    /// `HOME`.
    pub home: Option<PathBuf>,
    /// `XDG_STATE_HOME`.
    pub state_home: Option<PathBuf>,
}

impl SystemUser {
    /// The user of this process.
    #[must_use]
    pub fn of_process() -> Self {
        // The XDG Base Directory Specification declares relative paths invalid.
        let folder = |name| std::env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
        Self {
            is_root: rustix::process::geteuid().is_root(),
            home: folder("HOME"),
            state_home: folder("XDG_STATE_HOME"),
        }
    }

    fn data_dir(&self) -> Option<PathBuf> {
        match &self.state_home {
            Some(folder) => Some(folder.join("starling")),
            None if self.is_root => Some(SYSTEM_DATA_DIR.into()),
            None => Some(self.home.as_ref()?.join(".local/state/starling")),
        }
    }
}

impl Config {
    /// The data directory, if the node has one.
    #[must_use]
    pub fn data_path(&self) -> Option<&Path> {
        (!self.data_dir.is_empty() && !self.declines_data_dir()).then(|| Path::new(&self.data_dir))
    }

    /// Whether the operator has chosen to run without a data directory.
    #[must_use]
    pub fn declines_data_dir(&self) -> bool {
        self.data_dir == NONE
    }

    /// Gives an empty `data_dir` its default. Nodes with the development key get none, so that a machine can run several.
    ///
    /// # Errors
    /// [`ConfigError::NoDataDir`] for a user without a home directory.
    pub fn complete_data_dir(&mut self, user: &SystemUser) -> Result<(), ConfigError> {
        if self.data_dir.is_empty() && !self.is_open_to_all() {
            let folder = user.data_dir().and_then(|folder| folder.into_os_string().into_string().ok());
            self.data_dir = folder.ok_or(ConfigError::NoDataDir)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn completed(data_dir: &str, user: &SystemUser) -> Result<Option<PathBuf>, ConfigError> {
        let mut config = Config { data_dir: data_dir.into(), ..Config::default() };
        config.complete_data_dir(user)?;
        Ok(config.data_path().map(Path::to_owned))
    }

    #[test]
    fn default_directory_depends_on_the_user() {
        let ada = SystemUser { home: Some("/home/ada".into()), ..SystemUser::default() };
        let root = SystemUser { is_root: true, ..ada.clone() };
        let with_state = SystemUser { state_home: Some("/state".into()), ..root.clone() };

        assert_eq!(completed("", &ada), Ok(Some("/home/ada/.local/state/starling".into())));
        assert_eq!(completed("", &root), Ok(Some("/var/lib/starling".into())));
        assert_eq!(completed("", &with_state), Ok(Some("/state/starling".into())));
        assert_eq!(completed("", &SystemUser::default()), Err(ConfigError::NoDataDir));
        assert_eq!(completed("data", &root), Ok(Some("data".into())));
        assert_eq!(completed("none", &root), Ok(None));
    }
}
