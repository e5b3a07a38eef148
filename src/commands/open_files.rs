//! The limit of open files. Shells and container runtimes often set 1,024, and each media worker takes up to a dozen.
#![expect(unsafe_code, reason = "setrlimit has no safe wrapper in libc")]

use std::io;

/// Raises the soft limit to the hard limit, which needs no privileges.
pub(crate) fn raise_limit() -> io::Result<()> {
    let mut limit = libc::rlimit { rlim_cur: 0, rlim_max: 0 };
    // SAFETY: `limit` outlives both calls.
    let is_raised = unsafe {
        libc::getrlimit(libc::RLIMIT_NOFILE, &raw mut limit) == 0 && {
            limit.rlim_cur = limit.rlim_max;
            libc::setrlimit(libc::RLIMIT_NOFILE, &raw const limit) == 0
        }
    };
    if is_raised { Ok(()) } else { Err(io::Error::last_os_error()) }
}
