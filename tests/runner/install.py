"""Installs the requirements of the tests: Debian packages when run as root, npm packages and a Python environment; builds the web pages."""

import os
import shutil
import sys
from pathlib import Path

from .shell import ROOT, TESTS, VENV, stream

DEBIAN = {
    "chromium": "chromium",
    "curl": "curl",
    "ffmpeg": "ffmpeg",
    "firefox-esr": "firefox-esr",
    "pulseaudio": "pulseaudio",
    "haproxy": "haproxy",
    "ip": "iproute2",
    "nft": "nftables",
    "node": "nodejs",
    "npm": "npm",
    "promtool": "prometheus",
    "xz": "xz-utils",
}
PYTHON_VERSION = ROOT / ".python-version"  # LiveKit Agents has no build for a later one
NEXTEST = ROOT / "target/tools/nextest"
NEXTEST_VERSION = "0.9.132"
PATHS = f"{os.environ.get('PATH', os.defpath)}:/usr/sbin"  # Debian's path of haproxy


def is_newer(product: Path, *sources: Path) -> bool:
    """True if a product exists and is not older than its sources."""
    return product.exists() and all(product.stat().st_mtime >= source.stat().st_mtime for source in sources)


def install_debian(tools: list[str]) -> None:
    """Installs the packages of missing tools, or prints them if this process is not root."""
    missing = sorted({DEBIAN[tool] for tool in tools if not shutil.which(tool, path=PATHS)})
    if missing:
        install_packages(missing)


def install_packages(missing: list[str]) -> bool:
    """Returns whether it has installed these Debian packages."""
    if os.geteuid() != 0 or not shutil.which("apt-get"):
        print(f"missing: {' '.join(missing)}; install them (Debian: apt-get install {' '.join(missing)})")
        return False
    stream(["apt-get", "update", "-qq"])
    return stream(["apt-get", "install", "-y", "-qq", "--no-install-recommends", *missing], DEBIAN_FRONTEND="noninteractive")[0] == 0


def install_npm(folder: Path) -> bool:
    """Runs `npm ci`, unless the installed packages match the lock file."""
    if is_newer(folder / "node_modules/.package-lock.json", folder / "package-lock.json"):
        return True
    return stream(["npm", "ci", "--no-audit", "--no-fund"], folder)[0] == 0


def python() -> str:
    """The interpreter of the version in `.python-version` if it is installed, or else this one."""
    return shutil.which(f"python{PYTHON_VERSION.read_text().strip()}") or sys.executable


def install_python(environment: Path = VENV, requirements: Path = TESTS / "python/requirements.txt") -> bool:
    """Creates a Python environment, unless it has the packages of `requirements`."""
    stamp = environment / "installed"
    if is_newer(stamp, requirements, PYTHON_VERSION):
        return True
    if stream([python(), "-m", "venv", "--clear", str(environment)])[0] != 0:
        return False
    if stream([str(environment / "bin/pip"), "install", "-q", "--disable-pip-version-check", "-r", str(requirements)])[0] != 0:
        return False
    stamp.touch()
    return True


def install_agents() -> bool:
    """Installs LiveKit Agents for Node and for Python, which needs an older version of the Python SDK than the other stories."""
    return install_npm(TESTS / "agents") and install_python(TESTS / "agents/.venv", TESTS / "agents/requirements.txt")


def nextest() -> str | None:
    """The path of cargo-nextest, if it is installed."""
    return shutil.which("cargo-nextest") or shutil.which("cargo-nextest", path=NEXTEST / "bin")


def install_nextest() -> bool:
    """Takes conda-forge's build where micromamba is installed, because compiling nextest takes minutes."""
    if not nextest() and shutil.which("micromamba"):
        stream(["micromamba", "create", "-y", "-q", "-p", str(NEXTEST), "-c", "conda-forge", f"cargo-nextest={NEXTEST_VERSION}"])
    if not nextest():
        stream(["cargo", "install", "--debug", "--locked", "--root", str(NEXTEST), f"cargo-nextest@{NEXTEST_VERSION}"])
    return nextest() is not None


def install_all() -> bool:
    """Installs the requirements of all stories. A story without its tool is skipped with the tool's name."""
    install_debian(list(DEBIAN))
    return install_npm(TESTS / "browser") and install_python() and install_agents()


def build_pages() -> str | None:
    """Builds the web pages that the binary embeds, before cargo needs them. Returns the step that failed."""
    folder = ROOT / "admin-ui"
    sources = [path for path in folder.rglob("*") if path.is_file() and not {"node_modules", "dist"} & set(path.relative_to(folder).parts)]
    pages = sorted((folder / "dist").rglob("*.html"), key=lambda page: page.stat().st_mtime)
    if not install_npm(folder):
        return "npm ci in admin-ui"
    if not (pages and is_newer(pages[0], *sources)) and stream(["npm", "run", "build", "--silent"], folder)[0] != 0:
        return "npm run build in admin-ui"
    return None
