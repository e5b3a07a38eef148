//! Classic BPF programs, with which the kernel filters or steers a socket's datagrams (socket(7)).
#![expect(unsafe_code, reason = "attaching a program has no safe wrapper")]

use std::io;

/// Creates an instruction. A comparison skips `jumps.0` instructions if it holds, and `jumps.1` otherwise.
pub(super) const fn instruction(code: u32, jumps: (u8, u8), operand: u32) -> libc::sock_filter {
    libc::sock_filter { code: code as u16, jt: jumps.0, jf: jumps.1, k: operand }
}

/// Attaches a program with a socket option such as `SO_ATTACH_FILTER`.
pub(super) fn attach(descriptor: i32, option: i32, program: &mut [libc::sock_filter]) -> io::Result<()> {
    let filter = libc::sock_fprog { len: program.len() as u16, filter: program.as_mut_ptr() };
    let length = size_of::<libc::sock_fprog>() as u32;
    // SAFETY: `filter` and its program outlive the call, which copies them.
    let result = unsafe { libc::setsockopt(descriptor, libc::SOL_SOCKET, option, (&raw const filter).cast(), length) };
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}
