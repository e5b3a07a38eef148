"""`cargo install` builds the web pages, or names what is missing. A build names its version and commit."""

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest
from harness.cluster import command, metric
from harness.node import BINARY, ROOT


@pytest.fixture
def build(tmp_path):
    """Runs the build script in a copy of the sources without built pages, as cargo does after a clone."""
    sources, script, output = tmp_path / "sources", tmp_path / "build", tmp_path / "output"
    output.mkdir()
    shutil.copytree(ROOT / "admin-ui", sources / "admin-ui", ignore=shutil.ignore_patterns("node_modules", "dist"))
    subprocess.run(["rustc", "--edition", "2024", "-o", script, ROOT / "build.rs"], check=True)

    def run(**environment: str) -> subprocess.CompletedProcess:
        variables = {**os.environ, "OUT_DIR": str(output), **environment}
        return subprocess.run([script], cwd=sources, env=variables, capture_output=True, text=True, check=False)

    run.sources, run.output = sources, output
    return run


def files(folder: Path) -> set[Path]:
    return {path.relative_to(folder) for path in folder.rglob("*")}


@pytest.mark.release(part="packages")
def test_build_makes_missing_pages_and_leaves_the_sources_alone(build):
    before = files(build.sources)
    done = build()
    assert done.returncode == 0, done.stderr
    table = (build.output / "pages.rs").read_text()
    assert '("meet/index.html", include_bytes!(' in table
    assert '("admin/index.html", include_bytes!(' in table
    assert files(build.sources) == before
    assert not (build.output / "admin-ui/node_modules").exists()


@pytest.mark.release(part="packages")
def test_build_without_npm_names_it(build):
    done = build(PATH="/nowhere")
    assert done.returncode == 1
    assert "cannot build the web pages in admin-ui: npm is missing; install Node 26 or newer with npm" in done.stdout


@pytest.mark.gate
def test_binary_status_metrics_and_chart_name_one_version(node):
    printed = subprocess.check_output([BINARY, "--version"], text=True)
    version, commit = re.fullmatch(r"starling (\S+) \((\w{7})\)\n", printed).groups()
    assert (commit != "unknown") == ((ROOT / ".git").exists() or "STARLING_COMMIT" in os.environ)
    assert f"{version}+{commit}" in command(node, "status").stdout
    assert metric(node, "starling_node_info", version=version, commit=commit) == 1
    assert f"appVersion: {version}\n" in (ROOT / "deploy/helm/starling/Chart.yaml").read_text()
