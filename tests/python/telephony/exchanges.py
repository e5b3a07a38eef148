"""The providers' servers: Kamailio as a proxy, and Asterisk as a registrar and PBX. Both run in the namespace of a `TelephoneNetwork`."""

import os
import shutil
import signal
from pathlib import Path

import pytest
from harness.process import Process
from harness.programs import need

PASSWORD = "provider-password"
ASTERISK_MODULES = """res_pjproject res_sorcery_config res_sorcery_memory res_sorcery_astdb res_timing_timerfd res_srtp res_rtp_asterisk res_pjsip
res_pjsip_session res_pjsip_pubsub res_pjsip_sdp_rtp res_pjsip_registrar res_pjsip_authenticator_digest res_pjsip_endpoint_identifier_user res_pjsip_nat
res_pjsip_caller_id res_pjsip_dtmf_info res_pjsip_empty_info res_pjsip_logger chan_pjsip pbx_config app_dial bridge_simple bridge_native_rtp func_channel func_strings
func_cut codec_alaw codec_ulaw codec_a_mu codec_g722 codec_gsm codec_resample""".split()
# Only the address at which the account has registered may call. Cause 21 is status 403.
DIALPLAN = """
[phones]
exten => _[+0-9].,1,Dial(PJSIP/account,30)
[account]
exten => _[+0-9].,1,Set(SOURCE=${CHANNEL(pjsip,remote_addr)})
 same => n,Set(BINDINGS=${PJSIP_DIAL_CONTACTS(account)})
 same => n,GotoIf($[${REGEX("@${CUT(SOURCE,:,1)}:" ${BINDINGS})}]?registered)
 same => n,Hangup(21)
 same => n(registered),Dial(PJSIP/${EXTEN},30)
"""


class Kamailio(Process):
    """`habits` selects parts of `kamailio.cfg`. With `TLS`, `folder` has its `cert.pem` and `key.pem`."""

    def __init__(self, network, habits: tuple = (), folder: Path | None = None) -> None:
        need("kamailio", "kamailio")
        self.ip = network.provider
        command = [shutil.which("kamailio"), "-DD", "-E", "-f", Path(__file__).with_name("kamailio.cfg"), "-l", self.ip]
        command += ["-Y", network.folder, *(f"-A{habit}" for habit in habits)]
        if "TLS" in habits:
            need("/usr/share/doc/kamailio-tls-modules", "kamailio-tls-modules", os.path.exists)
            command += ["-l", f"tls:{self.ip}:5061", f'-ACERTIFICATE="{folder}/cert.pem"', f'-AKEY="{folder}/key.pem"']
        super().__init__([*network.spaces.prefix(-2), *command], network.folder / "kamailio.log", start_new_session=True)

    def __exit__(self, *_) -> None:
        # Its workers may outlive a SIGTERM.
        os.killpg(self.pid, signal.SIGKILL)
        self.process.wait()


def find_asterisk() -> tuple[list, Path]:
    """The command, and the root of its files. `ASTERISK_ROOT` names unpacked Debian packages, which run with their own C library."""
    if root := os.environ.get("ASTERISK_ROOT"):
        [loader] = Path(root).glob("usr/lib/*-linux-gnu/ld-linux*")
        return [loader, "--library-path", f"{loader.parent}:{root}/usr/lib", f"{root}/usr/sbin/asterisk"], Path(root)
    if program := shutil.which("asterisk"):
        return [program], Path("/")
    pytest.skip("needs asterisk on the PATH, or ASTERISK_ROOT")


def section(name: str, **options) -> str:
    return f"[{name}]\n" + "".join(f"{option} = {value}\n" for option, value in options.items())


class Asterisk(Process):
    """Connects phones with the numbers `phones` to the account, and carries their sound. The account has one binding, which a second one does not replace.
    `endpoint` has options for the account in `pjsip.conf`. `tls` has those of a transport for TLS, and `system` those of that section.
    With `direct_media`, RTP bypasses Asterisk once a call is answered."""

    def __init__(
        self,
        network,
        phones: tuple,
        ip: str = "",
        endpoint: dict | None = None,
        tls: dict | None = None,
        system: dict | None = None,
        direct_media: bool = False,
    ) -> None:
        command, root = find_asterisk()
        self.ip = ip or network.provider
        if ip:
            network.spaces.add_address(-2, ip)
        folder = network.folder / f"asterisk-{self.ip}"
        folder.mkdir()

        sip = section("system", type="system", **(system or {}))
        sip += section("global", type="global", debug="yes", endpoint_identifier_order="username")
        sip += section("udp", type="transport", protocol="udp", bind=self.ip)
        if tls:
            sip += section("tls", type="transport", protocol="tls", bind=f"{self.ip}:5061", method="sslv23", **tls)
        common = {"type": "endpoint", "allow": "!all,alaw", "direct_media": "yes" if direct_media else "no"}
        for number in phones:
            sip += section(number, **common, context="phones", aors=number)
            sip += section(number, type="aor", max_contacts=1, remove_existing="yes")
        sip += section("account", **common | {"context": "account", "aors": "account", "auth": "account"} | (endpoint or {}))
        sip += section("account", type="aor", max_contacts=1, remove_existing="no")
        sip += section("account", type="auth", username="account", password=PASSWORD)

        [modules] = [*root.glob("usr/lib*/asterisk/modules"), *root.glob("usr/lib/*-linux-gnu/asterisk/modules")]
        data = next(path for path in (root / "usr/share/asterisk", root / "var/lib/asterisk") if (path / "documentation").exists())
        folders = {f"ast{kind}dir": folder for kind in "cache etc varlib db key spool run log".split()}
        files = {
            "asterisk": section("directories", **folders, astmoddir=modules, astdatadir=data),
            "modules": "[modules]\n" + "".join(f"load = {name}.so\n" for name in ASTERISK_MODULES),
            "logger": section("logfiles", console="error,warning,notice,verbose"),
            "pjsip": sip,
            "extensions": DIALPLAN,
            "stasis": "",
        }
        for name, text in files.items():
            (folder / f"{name}.conf").write_text(text)

        super().__init__([*network.spaces.prefix(-2), *command, "-f", "-n", "-vvv", "-C", folder / "asterisk.conf"], folder / "asterisk.log")
        self.await_ready("Asterisk is ready", lambda: "Asterisk Ready" in self.tail(), 60)

    def received(self, method: str) -> list[str]:
        """The requests with this method so far, each after a line with its source."""
        entries = [entry.split("\n\n\n")[0] for entry in self.log.read_text(errors="replace").split("<--- ")]
        return [entry for entry in entries if entry.startswith("Received SIP request") and f"--->\n{method} " in entry]

    def __exit__(self, *_) -> None:
        self.kill()
