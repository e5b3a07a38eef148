//! Prefetching for the forwarding path. In a large room, the state of a subscriber leaves the cache between two packets, and
//! waiting for it takes longer than encrypting an audio packet.

/// Bytes of a cache line.
const LINE_BYTES: usize = 64;
/// Bytes of a slice that are loaded at most: a full packet. Longer tables are rarely read whole.
const SLICE_BYTES_MAX: usize = 1_536;

/// Starts loading a value into the cache. Does nothing on other processors than x86-64.
#[inline]
pub(crate) fn prefetch<T>(value: &T) {
    // A large value usually ends in one more line than its size suggests.
    let last = (size_of::<T>() > LINE_BYTES).then(|| size_of::<T>() - 1);
    for offset in (0..size_of::<T>()).step_by(LINE_BYTES).chain(last) {
        prefetch_line(std::ptr::from_ref(value).cast::<i8>().wrapping_add(offset));
    }
}

/// Starts loading the elements of a slice into the cache, up to [`SLICE_BYTES_MAX`].
#[inline]
pub(crate) fn prefetch_slice<T>(values: &[T]) {
    for offset in (0..size_of_val(values).min(SLICE_BYTES_MAX)).step_by(LINE_BYTES) {
        prefetch_line(values.as_ptr().cast::<i8>().wrapping_add(offset));
    }
}

#[cfg(target_arch = "x86_64")]
#[expect(unsafe_code, reason = "the instruction has no safe wrapper")]
#[inline]
fn prefetch_line(address: *const i8) {
    use std::arch::x86_64::{_MM_HINT_T0, _mm_prefetch};
    // SAFETY: x86-64 always has SSE, and a prefetch has no effect that the program could observe.
    unsafe { _mm_prefetch::<_MM_HINT_T0>(address) };
}

#[cfg(not(target_arch = "x86_64"))]
fn prefetch_line(_address: *const i8) {}
