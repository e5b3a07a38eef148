//! Reading and writing. Every call is a case of recvmsg(2) or sendmsg(2).

use super::descriptors::duplicate;
use super::{files, on_object, read_address, write_address};
use crate::kernel::{Errno, Kernel, Kind, ObjectId, with};
use libc::{c_int, c_uint, c_void, iovec, mmsghdr, msghdr, sockaddr, socklen_t, ssize_t, timespec};
use std::ptr::{null, null_mut};

/// The buffers of a call; a null pointer has none.
fn buffers<'a>(vectors: *const iovec, count: usize) -> &'a [iovec] {
    // SAFETY: the contract of the replaced function.
    if count == 0 { &[] } else { unsafe { std::slice::from_raw_parts(vectors, count) } }
}

fn buffer(base: *const c_void, length: usize) -> [iovec; 1] {
    [iovec { iov_base: base.cast_mut(), iov_len: length }]
}

fn gather(vectors: &[iovec]) -> Vec<u8> {
    let mut bytes = Vec::new();
    for vector in vectors.iter().filter(|vector| vector.iov_len > 0) {
        // SAFETY: the contract of the replaced function.
        bytes.extend_from_slice(unsafe { std::slice::from_raw_parts(vector.iov_base.cast(), vector.iov_len) });
    }
    bytes
}

fn scatter(mut bytes: &[u8], vectors: &[iovec]) {
    for vector in vectors {
        let (part, rest) = bytes.split_at(vector.iov_len.min(bytes.len()));
        // SAFETY: the part is no longer than the caller's buffer.
        unsafe { vector.iov_base.cast::<u8>().copy_from(part.as_ptr(), part.len()) };
        bytes = rest;
    }
}

/// The data of a message's control message of this level and type.
fn control_data(message: &msghdr, level: c_int, kind: c_int) -> Option<&[u8]> {
    // SAFETY: the contract of the replaced function.
    unsafe {
        let first = libc::CMSG_FIRSTHDR(message).as_ref();
        let mut all = std::iter::successors(first, |control| libc::CMSG_NXTHDR(message, *control).as_ref());
        let control = all.find(|control| control.cmsg_level == level && control.cmsg_type == kind)?;
        Some(std::slice::from_raw_parts(libc::CMSG_DATA(control), control.cmsg_len - libc::CMSG_LEN(0) as usize))
    }
}

fn write_object(kernel: &mut Kernel, id: ObjectId, bytes: &[u8], to: *const sockaddr) -> Result<ssize_t, Errno> {
    let written = match &mut kernel.object(id).kind {
        Kind::Counter(count) => {
            *count += u64::from_ne_bytes(*bytes.first_chunk().ok_or(libc::EINVAL)?);
            kernel.announce(id);
            size_of::<u64>()
        }
        Kind::ServiceManager => bytes.len(),
        _ => kernel.send(id, bytes, (!to.is_null()).then(|| read_address(to)).transpose()?)?,
    };
    Ok(written as ssize_t)
}

fn write_message(kernel: &mut Kernel, id: ObjectId, message: &msghdr) -> Result<ssize_t, Errno> {
    let bytes = gather(buffers(message.msg_iov, message.msg_iovlen));
    let to = message.msg_name.cast();
    let Some(&[low, high]) = control_data(message, libc::SOL_UDP, libc::UDP_SEGMENT) else {
        return write_object(kernel, id, &bytes, to);
    };
    bytes.chunks(u16::from_ne_bytes([low, high]).into()).map(|datagram| write_object(kernel, id, datagram, to)).sum()
}

fn read_object(
    kernel: &mut Kernel,
    id: ObjectId,
    vectors: &[iovec],
    flags: c_int,
    (from, from_length): (*mut sockaddr, *mut socklen_t),
) -> Result<ssize_t, Errno> {
    let bytes = match &mut kernel.object(id).kind {
        Kind::Counter(0) => return Err(libc::EAGAIN),
        Kind::Counter(count) => std::mem::take(count).to_ne_bytes().to_vec(),
        _ => {
            let limit = vectors.iter().map(|vector| vector.iov_len).sum();
            let (sender, bytes) = kernel.receive(id, limit, flags & libc::MSG_PEEK != 0)?;
            write_address(sender, from, from_length);
            bytes
        }
    };

    scatter(&bytes, vectors);
    Ok(bytes.len() as ssize_t)
}

fn write_buffers(descriptor: c_int, vectors: &[iovec], flags: c_int, to: *const sockaddr) -> Option<ssize_t> {
    on_object(descriptor, flags, |kernel, id| write_object(kernel, id, &gather(vectors), to))
}

fn read_buffers(descriptor: c_int, vectors: &[iovec], flags: c_int) -> Option<ssize_t> {
    on_object(descriptor, flags, |kernel, id| read_object(kernel, id, vectors, flags, (null_mut(), null_mut())))
}

/// Transfers messages until one fails, and returns their number. The failure of the first one is the call's.
fn each_message(
    messages: *mut mmsghdr,
    count: c_uint,
    mut transfer: impl FnMut(&mut msghdr) -> Result<ssize_t, Errno>,
) -> Result<c_int, Errno> {
    // SAFETY: the contract of the replaced function.
    let messages = unsafe { std::slice::from_raw_parts_mut(messages, count as usize) };
    for (done, message) in messages.iter_mut().enumerate() {
        match transfer(&mut message.msg_hdr) {
            Ok(length) => message.msg_len = length as c_uint,
            Err(error) if done == 0 => return Err(error),
            Err(_) => return Ok(done as c_int),
        }
    }
    Ok(count as c_int)
}

/// Stores the descriptors of a message that asks the service manager for it (sd_notify(3)).
fn store_descriptors(message: &msghdr) {
    let Some(descriptors) = control_data(message, libc::SOL_SOCKET, libc::SCM_RIGHTS) else { return };
    let text = gather(buffers(message.msg_iov, message.msg_iovlen));
    if text.split(|byte| *byte == b'\n').any(|line| line == b"FDSTORE=1") {
        for descriptor in descriptors.as_chunks().0 {
            let copy = duplicate(c_int::from_ne_bytes(*descriptor));
            with(|kernel| kernel.store(copy));
        }
    }
}

replace! {
    fn write(descriptor: c_int, base: *const c_void, length: usize) -> ssize_t {
        // Messages of panics in the kernel have to pass.
        if descriptor <= libc::STDERR_FILENO {
            return None;
        }
        write_buffers(descriptor, &buffer(base, length), 0, null()).or_else(|| files::refuse_write(descriptor))
    }

    fn writev(descriptor: c_int, vectors: *const iovec, count: c_int) -> ssize_t {
        write_buffers(descriptor, buffers(vectors, count as usize), 0, null()).or_else(|| files::refuse_write(descriptor))
    }

    fn send(socket: c_int, base: *const c_void, length: usize, flags: c_int) -> ssize_t {
        write_buffers(socket, &buffer(base, length), flags, null())
    }

    fn sendto(socket: c_int, base: *const c_void, length: usize, flags: c_int, to: *const sockaddr, to_length: socklen_t) -> ssize_t {
        write_buffers(socket, &buffer(base, length), flags, to)
    }

    fn sendmsg(socket: c_int, message: *const msghdr, flags: c_int) -> ssize_t {
        // SAFETY: the contract of the replaced function.
        let message = unsafe { &*message };
        store_descriptors(message);
        on_object(socket, flags, |kernel, id| write_message(kernel, id, message))
    }

    fn sendmmsg(socket: c_int, messages: *mut mmsghdr, count: c_uint, flags: c_int) -> c_int {
        on_object(socket, flags, |kernel, id| each_message(messages, count, |message| write_message(kernel, id, message)))
    }

    fn read(descriptor: c_int, base: *mut c_void, length: usize) -> ssize_t {
        read_buffers(descriptor, &buffer(base, length), 0)
    }

    fn readv(descriptor: c_int, vectors: *const iovec, count: c_int) -> ssize_t {
        read_buffers(descriptor, buffers(vectors, count as usize), 0)
    }

    fn recv(socket: c_int, base: *mut c_void, length: usize, flags: c_int) -> ssize_t {
        read_buffers(socket, &buffer(base, length), flags)
    }

    fn recvfrom(socket: c_int, base: *mut c_void, length: usize, flags: c_int, from: *mut sockaddr, from_length: *mut socklen_t) -> ssize_t {
        on_object(socket, flags, |kernel, id| read_object(kernel, id, &buffer(base, length), flags, (from, from_length)))
    }

    fn recvmmsg(socket: c_int, messages: *mut mmsghdr, count: c_uint, flags: c_int, timeout: *mut timespec) -> c_int {
        on_object(socket, flags, |kernel, id| {
            each_message(messages, count, |message| {
                let from = (message.msg_name.cast(), &raw mut message.msg_namelen);
                let length = read_object(kernel, id, buffers(message.msg_iov, message.msg_iovlen), flags, from)?;
                message.msg_controllen = 0;
                Ok(length)
            })
        })
    }
}
