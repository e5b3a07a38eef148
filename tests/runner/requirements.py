"""The programs of others that each kind of run needs. Versions are fixed wherever the registry allows it."""

from dataclasses import dataclass, field


@dataclass(frozen=True)
class Requirements:
    """Each package but Debian's gets the folder in target/tools that its key names."""

    debian: tuple[str, ...] = ()
    conda: dict[str, str] = field(default_factory=dict)
    go: dict[str, str] = field(default_factory=dict)
    go_modules: tuple[str, ...] = ()
    npm: dict[str, str] = field(default_factory=dict)
    # Files of requirements below tests/python
    pip: dict[str, str] = field(default_factory=dict)


NEXTEST = "0.9.132"
PEBBLE = "github.com/letsencrypt/pebble/v2/cmd/{}@v2.10.3"
FFMPEG = ("3.4.2", "4.4.2", "5.1.2", "6.1.2", "7.1.1", "8.1.2", "9.0.2")
# Debian would run these as services of the machine.
DEBIAN_SERVICES = {
    "haproxy": "haproxy",
    "kamailio": "kamailio",
    "nginx": "nginx",
    "postgresql": "postgresql",
    "prometheus": "prometheus",
    "wordpress": "apache2",
}

GATE = Requirements(
    debian=(
        "baresip-core",
        "binutils",
        "bubblewrap",
        "chromium",
        "curl",
        "dnsmasq-base",
        "faketime",
        "ffmpeg",
        "firefox-esr",
        "haproxy",
        "iproute2",
        "jq",
        "kamailio",
        "libnginx-mod-rtmp",
        "libreoffice-calc",
        "libreoffice-impress",
        "libreoffice-writer",
        "nftables",
        "nginx",
        "openssl",
        "poppler-utils",
        "prometheus",
        "pulseaudio",
        "systemd",
        "xz-utils",
    ),
    conda={
        "actionlint": "actionlint=1.7.12",
        "helm": "kubernetes-helm=4.2.0",
        "shellcheck": "shellcheck=0.11.0",
    },
    go={name: PEBBLE.format(name) for name in ("pebble", "pebble-challtestsrv")},
)

ALL = Requirements(
    debian=(
        "apache2-bin",
        "kamailio-tls-modules",
        "linphone-cli",
        "lintian",
        "srt-tools",
    ),
    conda={
        "ffmpeg-8": "ffmpeg=8.1.2",
        "garage": "garage=2.2.0",
        "minio": "minio-server=2025.01.20.14.49.07",
        "rclone": "rclone=1.73.3",
    },
    npm={"azurite": "azurite@3.35.0"},
    pip={"aws": "autoscaling/requirements-aws.txt"},
)

# The parts of `make release-check`
RELEASE = {
    "arm": Requirements(debian=("libgcc-s1-arm64-cross", "qemu-user")),
    "asterisk": Requirements(debian=("kamailio-tls-modules", "linphone-cli")),
    "campaigns": Requirements(),
    "ffmpeg": Requirements(conda={f"ffmpeg-{version.split('.')[0]}": f"ffmpeg={version}" for version in FFMPEG}),
    "helm": Requirements(
        conda={
            "etcd": "etcd=3.4.16",
            "kubectl": "kubernetes-client=1.34.3",
            "kubernetes": "kubernetes-server=1.34.3",
        },
        go={"kubeconform": "github.com/yannh/kubeconform/cmd/kubeconform@v0.8.0"},
        go_modules=("github.com/kedacore/keda/v2@v2.17.2",),
        pip={"kubernetes-schemas": "helm_chart/requirements-schemas.txt"},
    ),
    "jitsi-scripts": Requirements(),
    "moodle": Requirements(
        debian=(
            "php-cli",
            "php-curl",
            "php-gd",
            "php-intl",
            "php-mbstring",
            "php-pgsql",
            "php-soap",
            "php-xml",
            "php-zip",
            "postgresql",
        )
    ),
    "packages": Requirements(debian=("mmdebstrap",)),
    "soak": Requirements(),
    "whisper": Requirements(
        debian=(
            "asterisk-core-sounds-en-g722",
            "asterisk-core-sounds-fr-g722",
            "asterisk-core-sounds-ru-g722",
            "pocketsphinx-testdata",
        ),
        conda={
            "hf": "huggingface_hub=1.32.0",
            "whisper.cpp": "whisper.cpp=1.8.3",
        },
    ),
    "wordpress": Requirements(
        debian=(
            "mariadb-server-core",
            "php-cli",
            "php-xml",
            "wordpress",
            "wordpress-theme-twentytwentyone",
        )
    ),
}
# These parts test scripts that download, so they keep the machine's network.
DOWNLOADING = {"packages", "whisper"}
