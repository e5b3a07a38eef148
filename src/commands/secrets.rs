//! `starling password-hash` and `starling cluster-key`.

use crate::commands::error::AnyError;
use crate::commands::output::{print, println};
use starling_cluster::key::{ClusterKey, ClusterKeys};

/// Prints the hash of the password on the first line of standard input.
pub(crate) fn print_password_hash() -> Result<(), AnyError> {
    use argon2::PasswordHasher;
    let mut line = String::new();
    std::io::stdin().read_line(&mut line)?;
    let password = line.trim_end_matches(['\r', '\n']);
    if password.is_empty() {
        return Err("standard input has no password on its first line".into());
    }
    println!("{}", argon2::Argon2::default().hash_password(password.as_bytes())?);
    Ok(())
}

/// Prints a new cluster key. If standard output is a file, only its owner may access it afterwards: nodes refuse other
/// key files.
pub(crate) fn print_cluster_key() -> Result<(), AnyError> {
    use std::os::fd::AsFd;
    use std::os::unix::fs::PermissionsExt;
    let output = std::fs::File::from(std::io::stdout().as_fd().try_clone_to_owned()?);
    if output.metadata()?.is_file() {
        output.set_permissions(std::fs::Permissions::from_mode(0o600))?;
    }
    print!("{}", ClusterKeys::only(ClusterKey::generate()?).format());
    Ok(())
}
