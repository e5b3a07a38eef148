"""Descriptors of processes. Python lacks `os.pidfd_open` where it was built for an older kernel, as conda's builds are."""

import ctypes
import os

PIDFD_OPEN = 434


def pidfd_open(pid: int) -> int:
    """A descriptor that becomes readable when the process ends."""
    descriptor = ctypes.CDLL(None, use_errno=True).syscall(PIDFD_OPEN, pid, 0)
    if descriptor < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return descriptor
