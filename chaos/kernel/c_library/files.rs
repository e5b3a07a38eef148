//! Real files on a disk that can be full or slow. Nothing is synced: a process loses no write that it has completed.

use super::returned;
use crate::kernel::with;
use crate::scheduler::sleep;
use libc::{c_char, c_int, c_uint, c_void, off64_t, ssize_t};
use std::ffi::CStr;

/// The failure of a write to a file on a full disk; `None` if the write may proceed.
pub(super) fn refuse_write(file: c_int) -> Option<ssize_t> {
    let is_full =
        with(|kernel| kernel.files.contains_key(&file) && kernel.machines[kernel.current_machine()].is_disk_full);
    is_full.then(|| returned(Err(libc::ENOSPC)))
}

/// Records that the current process has opened a file, unless the result is an error.
pub(super) fn opened(file: c_int) -> c_int {
    if file >= 0 {
        with(|kernel| kernel.files.insert(file, kernel.current_process()));
    }
    file
}

fn sync() -> Option<c_int> {
    sleep(with(|kernel| kernel.machines[kernel.current_machine()].sync_time));
    Some(0)
}

replace! {
    fn open64(path: *const c_char, flags: c_int, mode: c_uint) -> c_int {
        // SAFETY: the contract of the replaced function.
        let name = unsafe { CStr::from_ptr(path) }.to_bytes();
        if name.starts_with(b"/proc/") || name.starts_with(b"/sys/") {
            return Some(returned(Err(libc::ENOENT)));
        }

        // SAFETY: the arguments are the caller's.
        Some(opened(unsafe { real!(open64: fn(*const c_char, c_int, c_uint) -> c_int)(path, flags, mode) }))
    }

    fn pwrite(file: c_int, buffer: *const c_void, length: usize, offset: off64_t) -> ssize_t {
        refuse_write(file)
    }

    fn pwrite64(file: c_int, buffer: *const c_void, length: usize, offset: off64_t) -> ssize_t {
        refuse_write(file)
    }

    fn fsync(file: c_int) -> c_int {
        sync()
    }

    fn fdatasync(file: c_int) -> c_int {
        sync()
    }
}
