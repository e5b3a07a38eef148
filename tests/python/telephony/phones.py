"""Real phones: baresip and Linphone. Each sends a steady tone, and records what it receives."""

import contextlib
import json
import os
import socket
import subprocess
import threading
import time
import wave
from pathlib import Path

import numpy as np
from harness.cluster import until
from harness.process import Process
from harness.programs import need

PHONE_HZ = 700
WAV_HEADER = 44


def write_tone(path: Path, hz: int, seconds: int, rate: int = 8_000) -> Path:
    with wave.open(str(path), "wb") as file:
        file.setparams((1, 2, rate, 0, "NONE", ""))
        file.writeframes((np.sin(2 * np.pi * hz * np.arange(rate) / rate) * 8_000).astype(np.int16).tobytes() * seconds)
    return path


def tone_seconds(samples, rate: int, hz: int) -> float:
    frames = samples[: len(samples) // (rate // 50) * (rate // 50)].reshape(-1, rate // 50)
    levels = np.abs((frames * np.exp(2j * np.pi * hz * np.arange(rate // 50) / rate)).mean(axis=1))
    return float(np.sum((levels > 500) & (levels > 0.4 * frames.std(axis=1))) / 50)


class Hearing:
    """Finds tones in `recordings()`, which yields samples with their rate."""

    def heard(self, hz: int) -> float:
        """Seconds for which this tone was in the received sound."""
        return sum(tone_seconds(samples, rate, hz) for samples, rate in self.recordings())

    def hears(self, hz: int) -> None:
        """Waits for another second of a tone."""
        before = self.heard(hz)
        until(f"the phone hears {hz} Hz", lambda: time.sleep(0.2) or self.heard(hz) >= before + 1, 25)


class Phone(Process, Hearing):
    def recordings(self):
        for path in self.log.parent.glob("*-dec.wav"):
            data = path.read_bytes()
            if len(data) > WAV_HEADER:
                # Linphone writes its header at the end.
                rate, channels = (int.from_bytes(data[24:28], "little"), data[22]) if data[:4] == b"RIFF" else (8_000, 1)
                yield np.frombuffer(data[WAV_HEADER : len(data) // 4 * 4], np.int16)[::channels].astype(float), rate


class Baresip(Phone):
    def __init__(
        self, prefix, folder: Path, ip: str, port: int, account: str, codec="PCMA", extra="", answers=True, hz=PHONE_HZ, wav=None, config=""
    ) -> None:
        need("baresip", "baresip-core")
        modules = "".join(f"module {name}.so\n" for name in "g711 g722 opus aufile aubridge sndfile srtp".split())
        (folder / "config").write_text(
            f"sip_listen {ip}:{port}\nnet_interface {ip}\nctrl_tcp_listen {ip}:{port + 2}\nsnd_path {folder}\n"
            f"audio_source aufile,{wav or write_tone(folder / 'tone.wav', hz, 300)}\nausrc_srate 8000\nausrc_channels 1\n"
            "audio_player aubridge,none\naudio_alert none\nopus_stereo no\nopus_sprop_stereo no\n"
            f"module_path /usr/lib/baresip/modules\n{modules}module_tmp account.so\nmodule_app menu.so\nmodule_app ctrl_tcp.so\n{config}"
        )
        (folder / "accounts").write_text(f"<sip:{account}>;audio_codecs={codec};answermode={'auto' if answers else 'manual'}{extra}\n")
        super().__init__([*prefix, "stdbuf", "-oL", "baresip", "-4", "-s", "-f", folder], folder / "phone.log")
        self.await_ready("baresip is ready", lambda: ("is ready" if "regint=0" in extra else "[1 binding]") in self.tail(500))
        self.control, self.events = socket.create_connection((ip, port + 2)), []
        threading.Thread(target=self._read, daemon=True).start()

    def _read(self) -> None:
        with contextlib.suppress(OSError, ValueError), self.control, self.control.makefile("rb") as stream:
            while length := int(b"".join(iter(lambda: stream.read(1) or b":", b":"))):
                self.events.append(json.loads(stream.read(length + 1)[:-1]))

    def command(self, command: str, params: str = "") -> None:
        text = json.dumps({"command": command, "params": params})
        self.control.sendall(f"{len(text)}:{text},".encode())

    def seen(self, kind: str) -> list[str]:
        return [event.get("param", "") for event in self.events if event.get("type") == kind]

    def dial(self, uri: str) -> None:
        """Calls, and waits for the answer."""
        self.events.clear()
        self.command("dial", uri)
        until("the call is answered", lambda: self.seen("CALL_ESTABLISHED") or self.seen("CALL_CLOSED"), 40)
        assert self.seen("CALL_ESTABLISHED"), self.tail(120)

    def press(self, keys: str) -> None:
        for key in keys:
            self.command("sndcode", key)
            time.sleep(0.25)  # baresip drops a key that follows sooner

    def ended(self) -> str:
        return until("the call ends", lambda: self.seen("CALL_CLOSED"), 30)[0]


class Linphone(Phone):
    def __init__(self, prefix, folder: Path, ip: str, port: int, account: str, hz=PHONE_HZ) -> None:
        need("linphonec", "linphone-cli")
        (folder / ".local/share/linphone").mkdir(parents=True)
        (folder / "rc").write_text(
            f"[sip]\nsip_port={port}\nsip_tcp_port=0\nuse_ipv6=0\nguess_hostname=0\ncontact=sip:{account}\nbind_address={ip}\n"
            "auto_net_state_mon=0\nuse_rfc2833=1\n[sound]\nechocancellation=0\n[audio_codec_0]\nmime=PCMU\nrate=8000\nchannels=1\nenabled=1\n"
            "[audio_codec_1]\nmime=opus\nrate=48000\nchannels=2\nenabled=0\n"
        )
        options = {"stdin": subprocess.PIPE, "env": {**os.environ, "HOME": str(folder)}, "bufsize": 0}
        super().__init__([*prefix, "stdbuf", "-oL", "linphonec", "-c", folder / "rc"], folder / "phone.log", **options)
        self.command(f"soundcard use files\nplay {write_tone(folder / 'tone.wav', hz, 300)}\nrecord {folder}/call-dec.wav")

    def command(self, line: str) -> None:
        self.process.stdin.write(f"{line}\n".encode())

    def dial(self, uri: str) -> None:
        self.command(f"call {uri}")
        self.await_ready("the call is answered", lambda: "Media streams established" in self.tail())

    def press(self, keys: str) -> None:
        self.command(keys)
        time.sleep(len(keys))  # it takes a second for each
