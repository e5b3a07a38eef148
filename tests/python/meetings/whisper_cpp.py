"""whisper.cpp's server, with OpenAI's weights in the format that it reads."""

import contextlib
import json
import socket
import struct
import subprocess
import tempfile
from pathlib import Path

import numpy as np
import pytest
from harness.node import free_port
from harness.process import Process
from harness.programs import TOOLS, conda_program

MAGIC = 0x67676D6C
HYPERPARAMETERS = (
    "vocab_size max_source_positions d_model encoder_attention_heads encoder_layers "
    "max_target_positions d_model decoder_attention_heads decoder_layers num_mel_bins"
).split()
# Parts of the names of tensors in Hugging Face's files, and in whisper.cpp's. The order matters.
RENAMED = {
    "model.": "",
    "layers": "blocks",
    "self_attn_layer_norm": "attn_ln",
    "encoder_attn_layer_norm": "cross_attn_ln",
    "final_layer_norm": "mlp_ln",
    "self_attn": "attn",
    "encoder_attn": "cross_attn",
    "q_proj": "query",
    "k_proj": "key",
    "v_proj": "value",
    "out_proj": "out",
    "fc1": "mlp.0",
    "fc2": "mlp.2",
    "encoder.layer_norm": "encoder.ln_post",
    "decoder.layer_norm": "decoder.ln",
    "embed_positions.weight": "positional_embedding",
    "embed_tokens": "token_embedding",
}


def download(model: str, name: str) -> bytes:
    done = subprocess.run([conda_program("hf"), "download", "--quiet", model, name], capture_output=True, text=True, check=False)
    if done.returncode != 0:
        pytest.skip(f"needs {name} of the model {model}: {done.stderr[-200:]}")
    return Path(done.stdout.strip()).read_bytes()


def numbers(*values: int) -> bytes:
    return struct.pack(f"<{len(values)}i", *values)


def vocabulary(ids: dict[str, int]) -> bytes:
    """GPT-2's tokens spell the bytes that are not printable with the letters from U+0100 on."""
    printable = [*range(33, 127), *range(161, 173), *range(174, 256)]
    others = [byte for byte in range(256) if byte not in printable]
    byte_of = {chr(byte): byte for byte in printable} | {chr(256 + index): byte for index, byte in enumerate(others)}
    tokens = [bytes(byte_of[letter] for letter in token) for token in sorted(ids, key=ids.get)]
    return numbers(len(tokens)) + b"".join(numbers(len(token)) + token for token in tokens)


def tensors(safetensors: bytes):
    start = 8 + int.from_bytes(safetensors[:8], "little")
    entries = json.loads(safetensors[8:start])
    entries.pop("__metadata__", None)
    for name, entry in entries.items():
        first, end = entry["data_offsets"]
        values = np.frombuffer(safetensors[start + first : start + end], "<f4").reshape(entry["shape"])
        for old, new in RENAMED.items():
            name = name.replace(old, new)
        if "conv" in name and values.ndim == 1:
            values = values.reshape(-1, 1)

        is_half = name.endswith(".weight") and values.ndim > 1
        header = numbers(values.ndim, len(name), is_half, *reversed(values.shape))
        yield header + name.encode() + values.astype("<f2" if is_half else "<f4").tobytes()


def ggml_file(model: str) -> Path:
    """Converts the model at its first use. Eight bits halve the time of conda-forge's build, which uses no AVX."""
    path = TOOLS / "whisper.cpp" / f"{model.replace('/', '-')}-q8_0.ggml"
    if not path.exists():
        config = json.loads(download(model, "config.json"))
        filters = np.array(json.loads(download(model, "preprocessor_config.json"))["mel_filters"], "<f4")
        parts = [
            numbers(MAGIC, *(config[name] for name in HYPERPARAMETERS), True),
            numbers(*filters.shape) + filters.tobytes(),
            vocabulary(json.loads(download(model, "vocab.json"))),
            *tensors(download(model, "model.safetensors")),
        ]
        path.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=path.parent) as folder:
            whole, quantised = Path(folder, "f16"), Path(folder, "q8_0")
            whole.write_bytes(b"".join(parts))
            subprocess.run([conda_program("whisper-quantize", "whisper.cpp"), whole, quantised, "q8_0"], capture_output=True, check=True)
            quantised.rename(path)
    return path


@contextlib.contextmanager
def whisper_cpp(model: str, folder: Path, *options: str):
    """The URL of a server that has loaded its model, started as docs/recording.md#transcription says."""
    port = free_port(socket.SOCK_STREAM)
    command = [conda_program("whisper-server", "whisper.cpp"), "--model", ggml_file(model), "--host", "127.0.0.1", "--port", str(port)]
    command += ["--inference-path", "/v1/audio/transcriptions", "--no-flash-attn", "--threads", "1", *options]

    def answers() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    with Process(command, folder / "whisper.log") as server:
        server.await_ready("the server listens", answers, 120)
        yield f"http://127.0.0.1:{port}/v1"
