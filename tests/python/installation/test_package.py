"""The Debian package and the container image serve a meeting outside the checkout; the package follows Debian's rules for services."""

import contextlib
import json
import os
import re
import shutil
import socket
import subprocess
import tarfile
from pathlib import Path

import pytest
from harness.cluster import answers, get, until
from harness.netns import Namespaces, run
from harness.node import BINARY, ROOT, ExternalNode, Node, free_port
from harness.participant import visit
from harness.process import Process
from harness.programs import need, need_root
from harness.released import first_packages
from livekit import api

from installation.debian_system import DebianSystem, minimal_root

KEY, SECRET = "mykey", "the-secret-of-the-node-in-the-image"
STOP_S = 20


def build(deploy: Path, folder: Path, **variables: str) -> Path:
    """A Debian package of the tested binary, with the scripts in a folder `deploy`."""
    need("dpkg-deb", "dpkg")
    need("strip", "binutils")
    uncompressed = {**os.environ, "DPKG_DEB_COMPRESSOR_TYPE": "none", **variables}
    subprocess.run([deploy / "debian/build", BINARY, folder], env=uncompressed, check=True, capture_output=True)
    return next(folder.glob("*.deb"))


@pytest.fixture(scope="module")
def package(tmp_path_factory):
    folder = tmp_path_factory.mktemp("package")
    yield build(ROOT / "deploy", folder, STARLING_BUILD="1")
    shutil.rmtree(folder)


@pytest.fixture(scope="module")
def released_package(tmp_path_factory):
    """A package with the first released maintainer scripts, and a lower version."""
    folder = tmp_path_factory.mktemp("released")
    yield build(first_packages(folder), folder)
    shutil.rmtree(folder)


@pytest.fixture(scope="module")
def minimal(tmp_path_factory, package):
    folder = tmp_path_factory.mktemp("minimal")
    yield minimal_root(folder / "root", package)
    shutil.rmtree(folder)


@contextlib.contextmanager
def booted(root: Path = Path("/")):
    """A running system with a network of its own."""
    with contextlib.closing(Namespaces(1, tag="stard", net="10.89.0")) as network:
        system = DebianSystem("package", network.prefix(0), root)
        system.address, system.prefix = f"{network.addresses[0]}:7880", network.prefix(0)
        try:
            yield system
        finally:
            system.stop()


def unit(system: DebianSystem, *properties: str) -> tuple[str, ...]:
    """Properties of the service; by default whether it is enabled and whether it runs."""
    names = properties or ("UnitFileState", "ActiveState")
    return tuple(system.run("systemctl", "show", "--value", "-p", name, "starling").stdout.strip() for name in names)


async def meet(address: str, room_name: str, key: str, secret: str) -> None:
    """Joins a room by SDK, and loads the meeting page."""
    assert "<html" in get(ExternalNode(f"http://{address}"), "/meet")[1]
    token = api.AccessToken(key, secret).with_identity("ada").with_grants(api.VideoGrants(room_join=True, room=room_name)).to_jwt()
    await visit(f"ws://{address}", token)


async def test_package_has_a_working_node(tmp_path, package, room_name):
    subprocess.run(["dpkg-deb", "-x", package, tmp_path / "root"], check=True)
    binary, configuration = tmp_path / "root/usr/bin/starling", tmp_path / "etc/node.yaml"
    for _ in range(2):
        environment = {**os.environ, "STARLING_BINARY": str(binary)}
        subprocess.run([tmp_path / "root/usr/lib/starling/first-configuration", configuration.parent], env=environment, check=True)
    assert configuration.stat().st_mode & 0o777 == 0o600
    assert "\nnet.core.wmem_max = 16777216\n" in (tmp_path / "root/usr/lib/sysctl.d/30-starling.conf").read_text()
    key, secret = re.search(r"^keys:\n  (\S+): (\S+)$", configuration.read_text(), re.MULTILINE).groups()
    with Node(("--config", str(configuration), "--data-dir", str(tmp_path / "data"), "--cluster-port", "0"), binary=binary) as node:
        await meet(node.address, room_name, key, secret)


@pytest.mark.gate
def test_package_depends_on_what_it_uses(package):
    fields = subprocess.run(["dpkg-deb", "-f", package, "Depends"], capture_output=True, text=True, check=True).stdout
    assert {each.split()[0] for each in fields.split(",")} >= {"ca-certificates", "libc6", "libgcc-s1", "systemd"}
    programs = re.findall(r"(?m)^Exec\w+=\W*?(/\S+)", (ROOT / "deploy/starling.service").read_text())
    assert set(programs) == {"/usr/local/bin/starling", "/usr/bin/install", "/bin/sh"}, "others are not in Debian's essential packages"


@pytest.mark.gate("disable")
@pytest.mark.parametrize(("verb", "state"), [("disable", "disabled"), ("mask", "masked")], ids=["disable", "mask"])
def test_upgrade_of_the_released_package_leaves_the_unit_off(package, released_package, verb, state):
    with booted() as system:
        # dpkg alone is faster than apt, which reads all package lists of this machine.
        for file in (released_package, package):
            shutil.copy(file, system.path("/tmp"))
        system.run("dpkg", "--force-unsafe-io", "-i", f"/tmp/{released_package.name}")
        system.run("systemctl", verb, "--now", "starling")
        system.run("dpkg", "--force-unsafe-io", "-i", f"/tmp/{package.name}")
        assert unit(system) == (state, "inactive")


@pytest.mark.release(part="packages")
async def test_package_is_installed_upgraded_and_purged_on_minimal_debian(minimal, package, room_name):
    with booted(minimal) as system:
        assert not any(system.path(path).exists() for path in ("/usr/bin/kill", "/etc/ssl/certs/ca-certificates.crt"))
        system.install(package)
        assert unit(system) == ("enabled", "active")
        configuration = system.path("/etc/starling/node.yaml")
        key, secret = re.search(r"^keys:\n  (\S+): (\S+)$", configuration.read_text(), re.MULTILINE).groups()
        await meet(system.address, room_name, key, secret)

        # This setting needs root certificates.
        text = f"{configuration.read_text()}webhook: {{api_key: {key}, urls: ['https://127.0.0.1:1'], filter_params: {{include_events: [egress_ended]}}}}\n"
        configuration.write_text(text)
        system.run("systemctl", "reload", "starling")
        until("the node has reloaded", lambda: unit(system, "StatusText") == ("configuration reloaded",))

        # From here on, the machine is like one whose kernel has no IPv6.
        run(*system.prefix, "sh", "-c", "echo 1 > /proc/sys/net/ipv6/conf/all/disable_ipv6")
        system.path("/run/systemd/system/starling.service.d").mkdir()
        system.path("/run/systemd/system/starling.service.d/ipv4.conf").write_text("[Service]\nRestrictAddressFamilies=~AF_INET6\n")
        before = unit(system, "MainPID")
        system.install(package)
        await meet(system.address, room_name, key, secret)
        assert unit(system) == ("enabled", "active") and unit(system, "MainPID") != before

        system.run("apt-get", "remove", "-y", "-q", "starling")
        assert unit(system, "ActiveState") == ("inactive",)
        system.install(package)
        assert unit(system) == ("enabled", "active") and configuration.read_text() == text

        system.run("apt-get", "purge", "-y", "-q", "starling")
        assert unit(system, "ActiveState") == ("inactive",)
        (kept,) = system.run("find", "/etc", "/usr", "/var/lib", "-name", "*starling*").stdout.split()
        assert kept.startswith("/var/lib/private/starling.purged-")


@pytest.mark.release(part="packages")
def test_installation_follows_the_operator_on_minimal_debian(minimal, package, released_package):
    with booted(minimal) as system:
        system.install(released_package)
        system.install(package)
        assert unit(system) == ("enabled", "active")

        before = unit(system, "MainPID")
        system.run("systemctl", "disable", "starling")
        system.install(package)
        assert unit(system) == ("disabled", "active") and unit(system, "MainPID") != before, "a running node gets the new version"

        before = unit(system, "MainPID")
        system.run("systemctl", "mask", "starling")
        system.install(package)
        assert unit(system, "UnitFileState", "MainPID") == ("masked", *before)
        system.run("apt-get", "purge", "-y", "-q", "starling")
        assert unit(system, "ActiveState") == ("inactive",)
        system.run("systemctl", "unmask", "starling")

        # The released package disables the unit at its removal, which is not the operator's choice.
        system.install(released_package)
        system.run("apt-get", "remove", "-y", "-q", "starling")
        policy = system.path("/usr/sbin/policy-rc.d")
        policy.write_text("#!/bin/sh\nexit 101\n")
        policy.chmod(0o755)
        system.install(package)
        assert unit(system) == ("enabled", "inactive")
        policy.unlink()

        system.path("/etc/starling/node.yaml").write_text("prot: 7880\n")
        assert system.install(package, check=False).returncode != 0, "a rolling upgrade stops at a node that does not start"


def test_lintian_finds_no_error(package):
    need("lintian", "lintian")
    # The project has no mail address, and only the packages of tests are uncompressed.
    known = "bogus-mail-host,bogus-mail-host-in-debian-changelog,uses-no-compression-for-control-tarball,uses-no-compression-for-data-tarball"
    done = subprocess.run(
        ["lintian", "--allow-root", "--fail-on", "error", "--suppress-tags", known, package], capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.release(part="packages")
async def test_image_has_a_working_node(tmp_path, package, room_name):
    """Starts the image's command with its user and variables, in a root folder of its layers."""
    need_root("chroot")
    need("mmdebstrap", "mmdebstrap")
    image, root = tmp_path / "image", tmp_path / "root"
    subprocess.run([ROOT / "deploy/image/build", package, tmp_path / "starling.tar"], check=True)
    with tarfile.open(tmp_path / "starling.tar") as archive:
        archive.extractall(image, filter="data")

    def blob(part: dict) -> Path:
        return image / "blobs/sha256" / part["digest"].removeprefix("sha256:")

    manifest = json.loads(blob(json.loads((image / "index.json").read_text())["manifests"][0]).read_text())
    config = json.loads(blob(manifest["config"]).read_text())["config"]
    for layer in manifest["layers"]:
        with tarfile.open(blob(layer)) as archive:
            archive.extractall(root, filter="tar")
    (docker,) = json.loads((image / "manifest.json").read_text())
    assert [image / path for path in docker["Layers"]] == [blob(layer) for layer in manifest["layers"]]
    assert "BEGIN CERTIFICATE" in (root / "etc/ssl/certs/ca-certificates.crt").read_text()
    assert "Package: libc6\n" in (root / "var/lib/dpkg/status").read_text()
    assert "ID=debian" in (root / "etc/os-release").read_text()
    assert not (root / "etc/hostname").exists() and not (root / "etc/resolv.conf").exists()

    (root / "proc").mkdir(exist_ok=True)
    http, tcp, udp = free_port(socket.SOCK_STREAM), free_port(socket.SOCK_STREAM), free_port(socket.SOCK_DGRAM)
    settings = {"LIVEKIT_KEYS": f"{KEY}: {SECRET}", "LIVEKIT_DEVELOPMENT": "true", "LIVEKIT_PORT": http, "UDP_PORT": udp, "LIVEKIT_RTC_TCP_PORT": tcp}
    variables = [*config["Env"], *(f"{name}={value}" for name, value in settings.items())]
    start = 'mount --bind /proc "$0/proc" && exec /usr/sbin/chroot --userspec="$1" "$0" "$2"'
    command = ["unshare", "--mount", "env", "-i", *variables, "/bin/sh", "-c", start, root, config["User"], *config["Entrypoint"]]
    with Process(command, tmp_path / "node.log") as container:
        node = ExternalNode(f"http://127.0.0.1:{http}")
        container.await_ready("the node is ready", lambda: answers(node))
        await meet(node.address, room_name, KEY, SECRET)
        assert container.stop(STOP_S) == 0, container.tail()
    (volume,) = config["Volumes"]
    assert any((root / volume.removeprefix("/")).iterdir()), "the node stores its data in the volume"
