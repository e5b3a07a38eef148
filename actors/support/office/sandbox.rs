//! The command that runs LibreOffice in bubblewrap. It reads a document from its input, and writes the PDF to its output.

use crate::{Format, Limits};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// Exit statuses of [`SCRIPT`]. Any other failure is one of the sandbox.
pub(crate) const NO_PDF: i32 = 90;
pub(crate) const CRASHED: i32 = 91;

/// Size of the only writable folder, which is in memory: the document, its unpacked pictures and the PDF.
const FOLDER_BYTES: u64 = 512 << 20;
/// Programs, libraries, fonts and settings. Those that a system lacks are skipped.
const READABLE: [&str; 10] = [
    "/usr",
    "/bin",
    "/lib",
    "/lib64",
    "/etc/alternatives",
    "/etc/fonts",
    "/etc/ld.so.cache",
    "/etc/libreoffice",
    "/var/cache/fontconfig",
    "/var/lib/libreoffice",
];

/// Runs outside the sandbox, with the limit of memory in KiB as `$0`. Where memory is short, the kernel kills LibreOffice before the
/// node. bubblewrap refuses to start with the ambient capability that the systemd service has. A lower limit of the node stays in force.
const LAUNCHER: &str = r#"ulimit -d "$0" 2>/dev/null
{ echo 1000 > /proc/self/oom_score_adj; } 2>/dev/null
drop='setpriv --inh-caps=-all --ambient-caps=-all'
$drop true 2>/dev/null && set -- $drop "$@"
exec nice -n 10 "$@""#;

/// Runs in the sandbox, with the program as `$0`, then the document's name and the settings. LibreOffice exits with 81 once it has
/// made its profile. Its wrapper would start it again, but needs `/proc`, which a container cannot mount.
const SCRIPT: &str = r#"mkdir -p profile/user && printf %s "$2" > profile/user/registrymodifications.xcu || exit
"$0" --version > /dev/null || exit
exec 2> /dev/null
cat > "$1" || exit 91
convert() { "$0" -env:UserInstallation=file:///tmp/profile --headless --norestore --convert-to pdf "$1" > /dev/null; }
convert "$1" || { [ $? = 81 ] && convert "$1"; } || exit 91
cat document.pdf || exit 90"#;

/// Turns off macros, and pictures and data that a document links to.
const SETTINGS: &str = r#"<?xml version="1.0" encoding="UTF-8"?>
<oor:items xmlns:oor="http://openoffice.org/2001/registry">
<item oor:path="/org.openoffice.Office.Common/Security/Scripting">
<prop oor:name="DisableMacrosExecution"><value>true</value></prop>
<prop oor:name="MacroSecurityLevel"><value>3</value></prop>
<prop oor:name="BlockUntrustedRefererLinks"><value>true</value></prop>
</item>
</oor:items>"#;

/// An installation of LibreOffice and bubblewrap.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Office {
    /// The folder of `soffice.bin`.
    programs: PathBuf,
    bubblewrap: PathBuf,
}

impl Office {
    /// Looks for `soffice` and `bwrap` in the folders of `PATH`.
    #[must_use]
    pub fn find() -> Option<Self> {
        let programs = find_program("soffice")?.parent()?.to_owned();
        let bubblewrap = find_program("bwrap")?;
        programs.join("soffice.bin").is_file().then_some(Self { programs, bubblewrap })
    }

    /// The kernel kills the sandbox when the thread that has started it ends.
    pub(crate) fn command(&self, format: Format, limits: Limits) -> Command {
        let mut command = Command::new("/bin/sh");
        command.args(["-c", LAUNCHER, &(limits.memory_mib * 1_024).to_string()]).arg(&self.bubblewrap);
        command.args(["--unshare-all", "--die-with-parent", "--new-session", "--cap-drop", "ALL"]);

        // The packages of LibreOffice's makers are below /opt.
        let installation = self.programs.parent().unwrap_or(&self.programs);
        for path in READABLE.iter().map(Path::new).chain([installation]) {
            command.arg("--ro-bind-try").args([path, path]);
        }
        command.args(["--dev", "/dev", "--size", &FOLDER_BYTES.to_string(), "--tmpfs", "/tmp", "--chdir", "/tmp"]);
        command.args(["--remount-ro", "/dev", "--remount-ro", "/"]);
        // Without /proc, the loader does not find the libraries beside the program.
        command.args(["--setenv", "LD_LIBRARY_PATH"]).arg(&self.programs);

        command.args(["/bin/sh", "-c", SCRIPT]).arg(self.programs.join("soffice.bin"));
        command.args([&format!("document.{}", format.extension()), SETTINGS]);

        // The node's variables may have secrets. The stack of each thread counts as memory.
        command.env_clear().envs([("PATH", "/usr/bin:/bin"), ("HOME", "/tmp"), ("MAX_CONCURRENCY", "2")]);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command
    }
}

fn find_program(name: &str) -> Option<PathBuf> {
    which::which(name).ok()?.canonicalize().ok()
}
