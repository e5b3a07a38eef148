"""Moodle on PostgreSQL and PHP's own server. MOODLE_ROOT is a release tree of Moodle 5.0, which is only read.

Moodle calls public servers by default, so each of its processes runs in a namespace without a way out."""

import contextlib
import hashlib
import os
import shutil
import signal
import tempfile
from pathlib import Path

import pytest
from harness.cluster import until
from harness.netns import Namespaces, run
from harness.node import ROOT
from harness.process import Process
from harness.programs import need

PASSWORD = "Term-2025!"
PACKAGES = "php-cli php-pgsql php-xml php-mbstring php-curl php-zip php-gd php-intl php-soap postgresql"
EXTENSIONS = {"pgsql", "xml", "mbstring", "curl", "zip", "gd", "intl", "soap"}
PHP = ("php", "-dmax_input_vars=5000", "-dmemory_limit=512M", "-dupload_max_filesize=20M", "-dpost_max_size=20M")
AS_POSTGRES = ("setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups")
CONFIG = """<?php
$CFG = new stdClass();
$CFG->dbtype = 'pgsql';
$CFG->dblibrary = 'native';
$CFG->dbhost = 'localhost';
$CFG->dbname = 'postgres';
$CFG->dbuser = 'postgres';
$CFG->dbpass = '';
$CFG->prefix = 'mdl_';
$CFG->dboptions = ['dbsocket' => getenv('SITE_FOLDER') . '/database'];
$CFG->dataroot = getenv('SITE_FOLDER') . '/data';
$CFG->wwwroot = getenv('SITE_URL');
$CFG->noemailever = true;
require_once(__DIR__ . '/lib/setup.php');
"""


def release_tree() -> Path:
    """Moodle's code, or a skipped test."""
    root = Path(os.environ.get("MOODLE_ROOT", ""))
    if not (root / "mod/bigbluebuttonbn/version.php").exists():
        pytest.skip("needs Moodle: MOODLE_ROOT names the folder of an unpacked release")
    has_php = shutil.which("php") and set(run("php", "-m").stdout.split()) >= EXTENSIONS
    if not has_php or not postgres_folder():
        pytest.skip(f"needs the Debian packages {PACKAGES}")
    need("setpriv", "util-linux")
    return root


def postgres_folder() -> Path | None:
    return max((path.parent for path in Path("/usr/lib/postgresql").glob("*/bin/initdb")), default=None)


class MoodleSite(contextlib.ExitStack):
    """A newly installed site in one of the namespaces, with the administrator `admin`. The installation takes a minute or more, so `.cache` keeps it."""

    def __init__(self, spaces: Namespaces, number: int) -> None:
        super().__init__()
        root = release_tree()
        version = (root / "version.php").read_text() + str(postgres_folder()) + CONFIG + PASSWORD
        self.cache = ROOT / ".cache/moodle" / hashlib.sha256(version.encode()).hexdigest()[:12]
        self.code = self.cache / "code"
        self.url = f"http://{spaces.addresses[number]}"
        spaces.remove_way_out(number)

        with contextlib.ExitStack() as on_failure:
            on_failure.callback(self.close)
            self.folder = Path(self.enter_context(tempfile.TemporaryDirectory(prefix="starling-moodle-")))
            self.folder.chmod(0o755)
            self.prefix = (*spaces.prefix(number), "env", f"SITE_FOLDER={self.folder}", f"SITE_URL={self.url}")
            if not (self.cache / "complete").exists():
                self._install(root)

            run("cp", "-a", f"{self.cache}/site/.", str(self.folder))
            self.enter_context(self._database())
            self._serve(spaces.addresses[number])
            on_failure.pop_all()

    def _install(self, root: Path) -> None:
        shutil.rmtree(self.cache, ignore_errors=True)
        shutil.copytree(root, self.code, ignore=shutil.ignore_patterns(".git"))
        (self.code / "config.php").write_text(CONFIG)

        database = self.folder / "database"
        database.mkdir()
        shutil.chown(database, "postgres")
        (self.folder / "data").mkdir()
        run(*self.prefix, *AS_POSTGRES, f"{postgres_folder()}/initdb", "--no-sync", "--auth=trust", "--encoding=UTF8", "--locale=C", str(database))
        with self._database():
            site = ("--fullname=School", "--shortname=School", "--adminemail=admin@example.org", f"--adminpass={PASSWORD}")
            self.php("admin/cli/install_database.php", "--agree-license", *site)

        # These caches contain paths.
        for name in ("cache", "localcache", "muc"):
            shutil.rmtree(self.folder / "data" / name, ignore_errors=True)
        (self.cache / "site").mkdir()
        run("mv", str(database), str(self.folder / "data"), str(self.cache / "site"))
        (self.cache / "complete").touch()

    @contextlib.contextmanager
    def _database(self):
        folder = self.folder / "database"
        command = [*self.prefix, *AS_POSTGRES, postgres_folder() / "postgres", "-D", folder, "-k", folder, "-h", "", "-F"]
        with Process(command, self.folder / "database.log", cwd=self.folder) as server:
            server.await_ready("PostgreSQL runs", lambda: "ready to accept connections" in server.tail(), 60)
            try:
                yield
            finally:
                # After SIGTERM, the server would wait for its clients.
                server.process.send_signal(signal.SIGINT)
                server.process.wait(60)

    def _serve(self, ip: str) -> None:
        command = [*self.prefix, "PHP_CLI_SERVER_WORKERS=10", *PHP, "-S", f"{ip}:80", "-t", self.code]
        self.server = Process(command, self.folder / "php.log", start_new_session=True)
        # Its workers outlive a signal to it alone.
        self.callback(self.server.process.wait)
        self.callback(os.killpg, self.server.pid, signal.SIGKILL)
        until("PHP serves", lambda: "started" in self.server.tail())

    def php(self, script: str | Path, *arguments: str) -> str:
        """Runs a script in Moodle's folder, and returns its output."""
        done = run(*self.prefix, "env", f"--chdir={self.code}", *PHP, str(script), *arguments, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout
