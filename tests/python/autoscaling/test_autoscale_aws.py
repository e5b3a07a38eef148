"""The CloudFormation template and the command for AWS against cfn-lint and moto, and the first boot of the template's instances."""

import base64
import contextlib
import hashlib
import json
import re
import shutil
import socket
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from harness.node import KEY, SECRET, Node, free_port
from harness.process import Process
from harness.programs import need
from installation.test_package import booted, package  # noqa: F401

from autoscaling.autoscale_commands import COMMANDS, Command, await_unit, first_boot, members, states, yaml_with_keys
from autoscaling.aws import Moto, tool, variables

TEMPLATE = COMMANDS / "cloudformation.yaml"
STACK, GROUP, MOST = "demo", "demo-rooms", 3
# One of moto's built-in images.
IMAGE = "ami-03cf127a"
ZONE = "us-east-1b"


def create_stack(aws: Moto, files: dict[str, str], checksum: str = "0" * 64, **further: str) -> None:
    subnets = aws("ec2", "describe-subnets")["Subnets"][:2]
    parameters = {
        "Vpc": subnets[0]["VpcId"],
        "VpcCidr": "172.31.0.0/16",
        "Subnets": ",".join(each["SubnetId"] for each in subnets),
        "Certificate": aws("acm", "request-certificate", "--domain-name=meet.example.org")["CertificateArn"],
        "Secret": aws("secretsmanager", "create-secret", "--name=starling", f"--secret-string={json.dumps(files)}")["ARN"],
        "Image": IMAGE,
        "PackageUrl": "file:///var/tmp/new.deb",
        "PackageSha256": checksum,
        "MaxSize": str(MOST),
        **further,
    }
    listed = json.dumps([{"ParameterKey": name, "ParameterValue": value} for name, value in parameters.items()])
    # moto knows only the listeners of application load balancers.
    template = re.sub(r"(\d\n +Protocol:) TCP", r"\1 HTTP", TEMPLATE.read_text().replace("Protocol: TLS", "Protocol: HTTPS"))
    flags = (f"--stack-name={STACK}", f"--template-body={template}", f"--parameters={listed}", "--capabilities=CAPABILITY_IAM")
    aws("cloudformation", "create-stack", *flags)


def group(aws: Moto) -> dict:
    (found,) = aws("autoscaling", "describe-auto-scaling-groups")["AutoScalingGroups"]
    return found


def instances(aws: Moto) -> list[str]:
    """Instances of the group, which has to want exactly these."""
    found = group(aws)
    assert found["DesiredCapacity"] == len(found["Instances"])
    return sorted(each["InstanceId"] for each in found["Instances"])


def instance_named(aws: Moto, name: str) -> str:
    return aws("ec2", "describe-instances", f"--filters=Name=tag:Name,Values={STACK}-{name}", "--query=Reservations[0].Instances[0].InstanceId")


def user_data(aws: Moto, instance: str) -> str:
    encoded = aws("ec2", "describe-instance-attribute", f"--instance-id={instance}", "--attribute=userData", "--query=UserData.Value")
    return base64.b64decode(encoded).decode()


def test_template_passes_cfn_lint():
    unused = variables(free_port(socket.SOCK_STREAM))
    done = subprocess.run([tool("cfn-lint"), "--include-checks=I", "--", TEMPLATE], env=unused, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def test_command_sizes_the_group_of_the_template(tmp_path):
    need("jq", "jq")
    with Moto(tmp_path) as aws:
        create_stack(aws, {})
        command = Command("aws", {**aws.environment, "AUTOSCALE_PREFIX": STACK})
        for count in (2, 1):
            command("grow", "rooms", count)
        first, second = instances(aws)
        for _ in range(2):
            command("remove", first)
        assert instances(aws) == [second]

        assert f"the maximum size of the group {GROUP} is {MOST}" in command.error("grow", "rooms", MOST + 1)
        assert f"is running, but does not belong to the group {GROUP}" in command.error("remove", instance_named(aws, "seed"))
        assert "not the id of an instance" in command.error("remove", "seed")
        assert "there is no Auto Scaling group demo-recorders" in command.error("remove", second, STARLING_POOL="recorders")
        assert len(instances(aws)) == MOST
    assert "Could not connect" in command.error("remove", second)


@contextlib.contextmanager
def account(folder: Path, package: Path, settings: dict):  # noqa: F811
    """A system for the instances, with moto and the stack in its network. Yields both, and the path of the nodes' configuration."""
    for program in ("curl", "jq"):
        need(program, program)
    configuration = folder / "node.yaml"
    configuration.write_text(yaml_with_keys(settings))
    files = {"node.yaml": configuration.read_text(), "autoscale.env": f"LIVEKIT_API_KEY={KEY}\nLIVEKIT_API_SECRET={SECRET}"}
    with booted() as system, Moto(folder, system.prefix) as aws:
        shutil.copy(package, system.path("/var/tmp/new.deb"))
        system.path("/usr/local/bin/aws").unlink(missing_ok=True)
        system.path("/usr/local/bin/aws").symlink_to(tool("aws"))
        system.path("/etc/hosts").write_text(f"127.0.0.1 localhost seed.{STACK}.internal\n")
        create_stack(aws, files, hashlib.sha256(package.read_bytes()).hexdigest(), TcpDomain="tcp.example.org", RtmpSenders="0.0.0.0/0")
        yield system, aws, configuration


@contextlib.contextmanager
def metadata_service(items: Path, prefix: tuple[str, ...]) -> Iterator[dict[str, str]]:
    """The metadata of a running instance, as files in the folder `items`. Yields the variable that leads to the service."""
    for folder in ("spot", "autoscaling", "placement"):
        (items / folder).mkdir(parents=True)
    (items / "public-ipv4").write_text("127.0.0.1")
    (items / "placement/availability-zone").write_text(ZONE)
    (items / "autoscaling/target-lifecycle-state").write_text("InService")

    port = free_port(socket.SOCK_STREAM)
    service = [sys.executable, Path(__file__).with_name("metadata_service.py"), str(port), items]
    with Process([*prefix, *service], items.with_suffix(".log")) as process:
        process.await_ready("the metadata service listens", lambda: "listening" in process.tail())
        yield {"AWS_EC2_METADATA_SERVICE_ENDPOINT": f"http://127.0.0.1:{port}"}


def test_seed_starts_in_its_zone_without_roles(tmp_path, package):  # noqa: F811
    with account(tmp_path, package, {}) as (system, aws, _), metadata_service(tmp_path / "metadata", system.prefix) as endpoint:
        seed = instance_named(aws, "seed")
        first_boot(system, user_data(aws, seed), seed, **aws.variables, **endpoint)
        assert await_unit(system, "starling", "the seed serves", lambda: members(system).get(f"seed-{seed}"))["roles"] == []
        assert f"--zone={ZONE}" in system.run("systemctl", "show", "-p", "ExecStart", "starling").stdout


def test_autoscaler_starts_an_instance_that_joins_and_leaves_at_a_notice(tmp_path, package):  # noqa: F811
    """One system stands for the autoscaler's instance and the node's. The seed runs beside it, so the node has other ports."""
    settings = {"port": 7885, "cluster": {"port": 7947}, "scaling": {"pools": {"rooms": {"max": 1}}}}
    items = tmp_path / "metadata"
    with (
        account(tmp_path, package, settings) as (system, aws, configuration),
        Node(("--config", str(configuration), "--roles=", "--port", "7880", "--cluster-port", "7946"), system.prefix),
        metadata_service(items, system.prefix) as endpoint,
    ):
        environment = {**aws.variables, **endpoint, "NOTICE_INTERVAL_SECONDS": "0.5"}
        # The CLI of the tests may be in a home folder.
        system.path("/run/systemd/system/starling-autoscale.service.d").mkdir(parents=True)
        system.path("/run/systemd/system/starling-autoscale.service.d/test.conf").write_text("[Service]\nProtectHome=read-only\n")
        first_boot(system, user_data(aws, instance_named(aws, "autoscaler")), **environment)
        (instance,) = await_unit(system, "starling-autoscale", "the group has an instance", lambda: group(aws)["Instances"])
        node = instance["InstanceId"]
        assert [each["ProcessName"] for each in group(aws)["SuspendedProcesses"]] == ["AZRebalance"]
        system.run("systemctl", "stop", "starling-autoscale")

        first_boot(system, user_data(aws, node), node, **environment)
        member = await_unit(system, "starling", "the node has joined", lambda: members(system).get(node))
        assert member["roles"] == ["room", "record", "transcode"]
        assert f"--zone={ZONE}" in system.run("systemctl", "show", "-p", "ExecStart", "starling").stdout
        assert len(group(aws)["TargetGroupARNs"]) == 3 and not system.path("/var/tmp/is-off").exists()
        for target in aws("elbv2", "describe-target-groups", "--query=TargetGroups[?Protocol=='TCP'].Port"):
            system.run("bash", "-c", f": < /dev/tcp/127.0.0.1/{target}")
        assert "169.254.169.254/32" in system.run("systemctl", "show", "-p", "IPAddressDeny", "starling").stdout

        (items / "status").write_text("500")
        await_unit(system, "starling-aws-notices", "the failure is logged", lambda: "status 500" in system.run("journalctl", "-b").stdout)
        (items / "status").unlink()
        assert node in members(system), "a failure of the metadata service is no notice"
        for item, text in (("spot/instance-action", '{"action": "terminate"}'), ("autoscaling/target-lifecycle-state", "Terminated")):
            system.run("systemctl", "start", "starling", "starling-aws-notices")
            await_unit(system, "starling", "the node serves", lambda: node in members(system))
            (items / item).write_text(text)
            await_unit(system, "starling-aws-notices", "the node has left", lambda: states(system)[node] == "left")
            system.run("systemctl", "stop", "starling", "starling-aws-notices")
            (items / item).unlink()
