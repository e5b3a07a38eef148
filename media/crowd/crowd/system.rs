//! The limit of open files.
#![expect(unsafe_code, reason = "setrlimit has no safe wrapper")]

use std::io;

/// Allows this process and its future children at least so many open files. A person needs two.
///
/// # Errors
/// If the hard limit is lower, and the process may not raise it.
pub fn allow_open_files(count: usize) -> io::Result<()> {
    let mut limit = libc::rlimit { rlim_cur: 0, rlim_max: 0 };
    // SAFETY: `limit` outlives the call.
    unsafe { libc::getrlimit(libc::RLIMIT_NOFILE, &raw mut limit) };
    let hard = limit.rlim_max;
    let wanted = limit.rlim_max.max(count as libc::rlim_t);

    // SAFETY: the value outlives the call.
    if unsafe { libc::setrlimit(libc::RLIMIT_NOFILE, &libc::rlimit { rlim_cur: wanted, rlim_max: wanted }) } == 0 {
        return Ok(());
    }
    Err(io::Error::other(format!("{count} open files are needed, and the hard limit (ulimit -Hn) is {hard}")))
}
