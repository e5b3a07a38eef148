//! Control of a node's process by a test.

use crate::child::{CHILD_TEST, NodeSetting, SETTING};
use serde_json::Value;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

/// Timeout of every wait. Far above any expected duration, so that a busy machine does not fail a test.
const TIMEOUT: Duration = Duration::from_secs(20);

/// A running node, which is killed when dropped.
pub(crate) struct Node {
    child: Child,
    stdin: Option<ChildStdin>,
    lines: Receiver<Value>,
    pub(crate) address: Option<SocketAddr>,
    /// The last view that the node printed.
    pub(crate) view: Value,
}

/// The default configuration of a node.
pub(crate) fn setting() -> NodeSetting {
    NodeSetting {
        cluster: "stories".to_owned(),
        key: 7,
        node_id: None,
        data_dir: None,
        listen: "127.0.0.1:0".parse().expect("address"),
        seeds: Vec::new(),
        join_wait_ms: 5_000,
    }
}

/// A temporary folder, removed when dropped.
pub(crate) struct Folder(pub(crate) PathBuf);

impl Folder {
    pub(crate) fn new(name: &str) -> Self {
        let folder = std::env::temp_dir().join(format!("starling-story-{name}-{}", std::process::id()));
        std::fs::create_dir_all(&folder).expect("a folder");
        Self(folder)
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

impl Node {
    /// Starts the process without waiting for it.
    pub(crate) fn spawn(setting: &NodeSetting) -> Self {
        let mut child = Command::new(std::env::current_exe().expect("this executable"))
            .args(["--exact", CHILD_TEST, "--nocapture", "--test-threads", "1"])
            .env(SETTING, serde_json::to_string(setting).expect("plain data"))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("a process");

        let output = BufReader::new(child.stdout.take().expect("piped"));
        let (sender, lines) = channel();
        std::thread::spawn(move || {
            for line in output.lines().map_while(Result::ok) {
                // The test harness may print on the same line before the node does.
                let json = line.find('{').and_then(|start| serde_json::from_str(&line[start..]).ok());
                if json.is_some_and(|json| sender.send(json).is_err()) {
                    return;
                }
            }
        });

        let stdin = child.stdin.take();
        Self { child, stdin, lines, address: None, view: Value::Null }
    }

    /// Starts the process and waits until the node accepts rooms.
    pub(crate) fn start(setting: &NodeSetting) -> Self {
        let mut node = Self::spawn(setting);
        node.wait_for_start();
        node
    }

    pub(crate) fn wait_for_start(&mut self) {
        let started = self.wait_for("started");
        self.address = Some(serde_json::from_value(started).expect("an address"));
    }

    pub(crate) fn seed(&self) -> String {
        self.address.expect("the node has started").to_string()
    }

    /// Waits until the node reports that it was refused, and returns the reason.
    pub(crate) fn refusal(&mut self) -> String {
        self.wait_for("refused").as_str().expect("text").to_owned()
    }

    pub(crate) fn command(&mut self, command: &str) {
        writeln!(self.stdin.as_mut().expect("stdin is open"), "{command}").expect("the process reads its stdin");
    }

    /// Kills the process with SIGKILL.
    pub(crate) fn kill(&mut self) {
        self.child.kill().expect("the process runs");
        self.child.wait().expect("the process has ended");
    }

    /// Sends the process a signal, such as `STOP`.
    pub(crate) fn signal(&self, name: &str) {
        let sent = Command::new("kill").arg(format!("-{name}")).arg(self.child.id().to_string()).status();
        assert!(sent.is_ok_and(|status| status.success()), "signal {name}");
    }

    /// Waits for a line of this kind. Views are stored meanwhile.
    pub(crate) fn wait_for(&mut self, what: &str) -> Value {
        let deadline = now() + TIMEOUT;
        loop {
            let mut line = self.next_line(deadline).unwrap_or_else(|| panic!("no {what}; last view: {:#}", self.view));
            if let Some(value) = line.get_mut(what) {
                return value.take();
            }
        }
    }

    /// Waits for a view that meets the condition, and returns the elapsed time.
    pub(crate) fn wait_for_view(&mut self, condition: &str, wanted: impl Fn(&Value) -> bool) -> Duration {
        let start = now();
        while !wanted(&self.view) {
            if self.next_line(start + TIMEOUT).is_none() {
                panic!("{condition}: not reached; last view: {:#}", self.view);
            }
        }
        start.elapsed()
    }

    fn next_line(&mut self, deadline: Instant) -> Option<Value> {
        let line = self.lines.recv_timeout(deadline.saturating_duration_since(now())).ok()?;
        if let Some(view) = line.get("view") {
            self.view = view.clone();
        }
        Some(line)
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        // The process ends when its stdin closes; one that hangs is killed.
        drop(self.stdin.take());
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

#[expect(clippy::disallowed_methods, reason = "tests of real processes take real time")]
pub(crate) fn now() -> Instant {
    Instant::now()
}

/// Number of members in a state.
pub(crate) fn count(view: &Value, state: &str) -> usize {
    let members = view["members"].as_object();
    members.map_or(0, |members| members.values().filter(|member| member["state"] == state).count())
}

/// Number of members on which a new room may be placed, according to their metadata and links.
pub(crate) fn members_taking_rooms(view: &Value) -> usize {
    let members_taking_rooms = |member: &&Value| {
        member["state"] == "serving"
            && member["facts"]["ready"] == true
            && (member["link"] == "up" || member["link"] == "own")
    };
    view["members"].as_object().map_or(0, |members| members.values().filter(members_taking_rooms).count())
}
