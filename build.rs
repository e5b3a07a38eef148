//! Embeds the web pages: those that `make ui` has built, or else, for `cargo install`, new ones. Also embeds the commit.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, fs, io};

const SOURCES: &str = "admin-ui";
const BUILT: &str = "admin-ui/dist";

fn main() {
    println!("cargo:rustc-env=STARLING_COMMIT={}", commit().as_deref().unwrap_or("unknown"));
    if let Err(error) = embed() {
        println!("cargo::error=cannot build the web pages in {SOURCES}: {error}");
        std::process::exit(1);
    }
}

/// The abbreviated commit of the sources.
fn commit() -> Option<String> {
    println!("cargo:rerun-if-env-changed=STARLING_COMMIT");
    let from_git = || {
        // Unpacked sources may lie inside another repository.
        fs::metadata(".git").ok()?;
        if let Some(log) = rev_parse(&["--git-path", "logs/HEAD"]).filter(|log| Path::new(log).exists()) {
            println!("cargo:rerun-if-changed={log}");
        }
        rev_parse(&["HEAD"])
    };
    env::var("STARLING_COMMIT").ok().or_else(from_git).map(|commit| commit.chars().take(7).collect())
}

fn rev_parse(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").arg("rev-parse").args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

/// Writes `pages.rs`, the table of all files for `src/http/embedded.rs`.
fn embed() -> io::Result<()> {
    let output = PathBuf::from(env::var_os("OUT_DIR").unwrap_or_default());
    let folder = if Path::new(BUILT).join("meet/index.html").exists() {
        // The table has absolute paths, so it is outdated when the checkout has moved.
        let built = env::current_dir()?.join(BUILT);
        println!("cargo:rerun-if-changed={}", built.display());
        built
    } else {
        build(&output.join(SOURCES))?
    };

    let mut table = String::from("static PAGES: &[(&str, &[u8])] = &[\n");
    for file in files(&folder)? {
        let name = file.strip_prefix(&folder).unwrap_or(&file);
        let _ = writeln!(table, "    ({name:?}, include_bytes!({file:?})),");
    }
    fs::write(output.join("pages.rs"), table + "];\n")
}

/// Builds the pages in a copy, because cargo's sources of a package have to stay as they are.
fn build(copy: &Path) -> io::Result<PathBuf> {
    if copy.exists() {
        fs::remove_dir_all(copy)?;
    }

    for entry in fs::read_dir(SOURCES)? {
        let path = entry?.path();
        if path.ends_with("node_modules") || path.ends_with("dist") {
            continue;
        }

        println!("cargo:rerun-if-changed={}", path.display());
        for file in files(&path)? {
            let target = copy.join(file.strip_prefix(SOURCES).unwrap_or(&file));
            fs::create_dir_all(target.parent().unwrap_or(copy))?;
            fs::copy(file, target)?;
        }
    }

    let built = npm(copy, &["ci"]).and_then(|()| npm(copy, &["run", "build", "--silent"]));
    let packages = copy.join("node_modules");
    if packages.exists() {
        fs::remove_dir_all(packages)?;
    }
    built.map(|()| copy.join("dist"))
}

/// All files below a folder, or the file itself.
fn files(path: &Path) -> io::Result<Vec<PathBuf>> {
    if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let mut found = Vec::new();
    for entry in fs::read_dir(path)? {
        found.extend(files(&entry?.path())?);
    }
    found.sort();
    Ok(found)
}

/// Runs npm. Its output belongs to cargo's error message; on the standard output, cargo would read instructions.
fn npm(folder: &Path, arguments: &[&str]) -> io::Result<()> {
    let command = format!("`npm {}`", arguments.join(" "));
    match Command::new("npm").args(arguments).current_dir(folder).stdout(Stdio::from(io::stderr())).status() {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(io::Error::other(format!("{command} ended with {status}"))),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            Err(io::Error::other("npm is missing; install Node 26 or newer with npm"))
        }
        Err(error) => Err(error),
    }
}
