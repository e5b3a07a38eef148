"""Installs what the tests need. Without Go or micromamba their programs are left out, and tests/skips.toml allows the skips."""

import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from .requirements import DEBIAN_SERVICES, NEXTEST, Requirements
from .shell import ROOT, TESTS, TOOLS, VENV, Failure, must, run

PYTHON = (ROOT / ".python-version").read_text().strip()
GO_PROGRAMS = ("participant", "service")


def is_installed(folder: Path, wanted: str) -> bool:
    stamp = folder / "installed"
    return stamp.exists() and stamp.read_text() == wanted


@contextmanager
def installing(folder: Path, wanted: str) -> Iterator[None]:
    """Empties the folder, and marks it as complete at the end."""
    shutil.rmtree(folder, ignore_errors=True)
    folder.parent.mkdir(parents=True, exist_ok=True)
    yield
    (folder / "installed").write_text(wanted)


def has_debian(package: str) -> bool:
    status = subprocess.run(["dpkg-query", "--show", "--showformat=${db:Status-Status}", package], capture_output=True, text=True, check=False)
    return status.stdout == "installed"


def install_debian(packages: list[str]) -> None:
    if not shutil.which("apt-get"):
        print(f"The tests need the programs of these Debian packages: {' '.join(packages)}")
        return

    missing = [package for package in packages if not has_debian(package)]
    if not missing:
        return
    if os.geteuid() != 0 and not shutil.which("sudo"):
        raise Failure(f"run as root: apt-get install --no-install-recommends {' '.join(missing)}")

    # With SYSTEMD_OFFLINE, the packages start no service.
    as_root = [*(["sudo"] if os.geteuid() else []), "env", "DEBIAN_FRONTEND=noninteractive", "SYSTEMD_OFFLINE=1"]
    run([*as_root, "apt-get", "update", "-qq"])
    must([*as_root, "apt-get", "install", "-y", "-qq", "-oDPkg::Lock::Timeout=300", "--no-install-recommends", *missing])
    for service in (DEBIAN_SERVICES[package] for package in missing if package in DEBIAN_SERVICES):
        run([*as_root, "systemctl", "--quiet", "disable", service])


def install_npm(folder: Path) -> None:
    stamp = folder / "node_modules/.package-lock.json"
    if not stamp.exists() or stamp.stat().st_mtime < (folder / "package-lock.json").stat().st_mtime:
        must(["npm", "ci", "--no-audit", "--no-fund"], folder)


def install_conda(name: str, package: str) -> None:
    folder = TOOLS / name
    if shutil.which("micromamba") and not is_installed(folder, package):
        with installing(folder, package):
            must(["micromamba", "create", "-y", "-q", "-p", folder, "--override-channels", "-c", "conda-forge", package])


def python() -> str:
    """The interpreter for the tests. LiveKit Agents has no build for a later version."""
    name = f"python{PYTHON}"
    # The shims of pyenv exist also for versions that it cannot start.
    if shutil.which(name) and subprocess.run([name, "-c", "import ensurepip"], cwd=ROOT, capture_output=True, check=False).returncode == 0:
        return name

    install_conda("python", f"python={PYTHON}")
    if found := shutil.which(name, path=TOOLS / "python/bin"):
        return found
    raise Failure(f"the tests need Python {PYTHON}: install uv, and run `uv python install {PYTHON}`")


def install_pip(folder: Path, requirements: Path) -> None:
    wanted = f"{PYTHON}\n{requirements.read_text()}"
    if not is_installed(folder, wanted):
        with installing(folder, wanted):
            must([python(), "-m", "venv", folder])
            must([folder / "bin/pip", "install", "-q", "--disable-pip-version-check", "-r", requirements])


def install_harness() -> None:
    """The Python environment of the tests, in which any script can import the packages of tests/python."""
    install_pip(VENV, TESTS / "python/requirements.txt")
    (VENV / f"lib/python{PYTHON}/site-packages/starling.pth").write_text(f"{TESTS / 'python'}\n")


def nextest() -> str | None:
    return shutil.which("cargo-nextest", path=TOOLS / "nextest/bin")


def install_nextest() -> None:
    """Prefers conda-forge's build, because compiling nextest takes minutes."""
    install_conda("nextest", f"cargo-nextest={NEXTEST}")
    if not nextest():
        must(["cargo", "install", "--debug", "--locked", "--root", TOOLS / "nextest", f"cargo-nextest@{NEXTEST}"])


def install_go(requirements: Requirements) -> None:
    for name, package in requirements.go.items():
        if not is_installed(TOOLS / name, package):
            with installing(TOOLS / name, package):
                must(["go", "install", package], GOBIN=str(TOOLS / name / "bin"))
    for module in requirements.go_modules:
        must(["go", "mod", "download", module])


def install_tools(requirements: Requirements) -> None:
    for name, package in requirements.conda.items():
        install_conda(name, package)
    for name, file in requirements.pip.items():
        install_pip(TOOLS / name, TESTS / "python" / file)
    for name, package in requirements.npm.items():
        if not is_installed(TOOLS / name, package):
            with installing(TOOLS / name, package):
                must(["npm", "install", "--silent", "--prefix", TOOLS / name, package])
    if shutil.which("go"):
        install_go(requirements)


def install_system(wanted: list[Requirements]) -> None:
    """The steps that may need the user, so that they come before the long build."""
    install_debian(sorted({package for each in wanted for package in each.debian}))
    python()
    if run([TESTS / "isolate", "true"]) != 0:
        raise Failure("the tests need network namespaces: run them as root, or allow user namespaces")


def install_clients(wanted: list[Requirements]) -> None:
    """Everything that needs no root."""
    install_harness()
    install_npm(TESTS / "browser")
    # LiveKit Agents needs an older version of the Python SDK than the other stories.
    install_pip(TESTS / "agents/.venv", TESTS / "agents/requirements.txt")
    install_npm(TESTS / "agents")
    for requirements in wanted:
        install_tools(requirements)
    for name in GO_PROGRAMS if shutil.which("go") else ():
        must(["go", "build", "-o", ROOT / f"target/go-{name}", f"./{name}"], TESTS / "go")
