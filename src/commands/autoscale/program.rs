//! The operator's command, which starts and ends machines.

use parking_lot::Mutex;
use starling_cluster::member::Role;
use starling_scaling::autoscaler::Call;
use std::io::Read;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::timeout;

/// End of the command's standard error that the report of a failure quotes, bytes.
const ERROR_BYTES_MAX: usize = 2_000;
/// Time for which standard error is read after the command has ended. A process that it has started may keep it open.
const ERROR_WAIT: Duration = Duration::from_millis(200);

/// An executable file.
#[derive(Clone, Debug)]
pub(super) struct Program {
    path: PathBuf,
    time_limit: Duration,
}

impl Program {
    pub(super) fn find(path: &Path, time_limit: Duration) -> Result<Self, String> {
        let name = path.display();
        let file = std::fs::metadata(path).map_err(|error| format!("--command {name}: {error}"))?;
        if !file.is_file() || file.permissions().mode() & 0o111 == 0 {
            return Err(format!("--command {name} is not an executable file"));
        }
        // A name without a slash would be searched in PATH.
        let path = std::path::absolute(path).map_err(|error| format!("--command {name}: {error}"))?;
        Ok(Self { path, time_limit })
    }

    /// Runs the command. At the time limit it is killed with the processes that it has started.
    pub(super) async fn call(&self, call: &Call) -> Result<(), String> {
        let spawned = self.command(call).spawn();
        let mut child = spawned.map_err(|error| self.explain(&error))?;
        let group = child.id();
        let errors = Arc::new(Mutex::new(Vec::new()));
        let (is_open, closed) = oneshot::channel::<()>();

        if let Some(pipe) = child.stderr.take() {
            let errors = Arc::clone(&errors);
            std::thread::spawn(move || {
                keep_end(pipe, &errors);
                drop(is_open);
            });
        }

        let (ended, status) = oneshot::channel();
        std::thread::spawn(move || ended.send(child.wait()));
        let failure = match timeout(self.time_limit, status).await {
            Ok(Ok(Ok(status))) if status.success() => return Ok(()),
            Ok(Ok(Ok(status))) => status.to_string(),
            Ok(Ok(Err(error))) => error.to_string(),
            Ok(Err(error)) => error.to_string(),
            Err(_) => {
                kill_group(group);
                format!("killed after {:?}", self.time_limit)
            }
        };

        let _ = timeout(ERROR_WAIT, closed).await;
        let errors = String::from_utf8_lossy(&errors.lock()).into_owned();
        let errors =
            errors.split(char::is_control).filter(|line| !line.trim().is_empty()).collect::<Vec<_>>().join(" | ");
        Err(if errors.is_empty() { failure } else { format!("{failure}: {errors}") })
    }

    fn command(&self, call: &Call) -> Command {
        let (Call::Grow { pool, roles, .. } | Call::Remove { pool, roles, .. }) = call;
        let name = |role: &Role| match role {
            Role::Room => "room",
            Role::Record => "record",
            Role::Transcode => "transcode",
        };

        let mut command = Command::new(&self.path);
        command.args(call.arguments()).stdin(Stdio::null()).stderr(Stdio::piped()).process_group(0);
        command.env("STARLING_POOL", pool).env("STARLING_ROLES", roles.iter().map(name).collect::<Vec<_>>().join(","));
        if let Call::Remove { address, .. } = call {
            command.env("STARLING_NODE_ADDRESS", address);
        }

        command
    }

    fn explain(&self, error: &std::io::Error) -> String {
        let hint = "; check the interpreter in its first line, and that its lines do not end in CRLF";
        let is_interpreter = error.kind() == std::io::ErrorKind::NotFound && self.path.exists();
        format!("cannot run {}: {error}{}", self.path.display(), if is_interpreter { hint } else { "" })
    }
}

/// Reads a pipe until it closes, and keeps its last bytes.
fn keep_end(mut pipe: impl Read, kept: &Mutex<Vec<u8>>) {
    let mut buffer = [0; 4_096];
    while let Ok(length @ 1..) = pipe.read(&mut buffer) {
        let mut kept = kept.lock();
        kept.extend_from_slice(&buffer[..length]);
        let excess = kept.len().saturating_sub(ERROR_BYTES_MAX);
        kept.drain(..excess);
    }
}

#[expect(unsafe_code, reason = "the standard library kills single processes only")]
fn kill_group(group: u32) {
    if let Ok(group) = libc::pid_t::try_from(group) {
        // SAFETY: `killpg` takes no pointers. The group is that of a child which had not ended a moment ago.
        unsafe { libc::killpg(group, libc::SIGKILL) };
    }
}
