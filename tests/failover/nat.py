"""A NAT between the clients, which run in this network namespace, and the nodes behind a bridge."""

from harness.netns import Namespaces, run


def add_nat(namespaces: Namespaces) -> None:
    """Gives each UDP flow a random port, and lets only responses in. Packets between nodes cross the bridge untouched."""
    bridge, clients = namespaces.bridge, namespaces.addresses[0].rsplit(".", 1)[0] + ".254"
    bridges = f"{{ {bridge}, {namespaces.private_bridge} }}"
    rules = f"""
        table ip {namespaces.tag}nat {{
            chain nodes {{ type filter hook prerouting priority raw; iifname {bridges} ip daddr != {clients} notrack; }}
            chain out {{
                type nat hook postrouting priority srcnat;
                oifname {bridge} fib saddr type local meta l4proto udp masquerade fully-random;
            }}
            chain in {{ type filter hook input priority filter; iifname {bridge} meta l4proto udp ct state new drop; }}
        }}
    """
    remove_nat(namespaces)
    run("nft", "-f", "-", given=rules)


def remove_nat(namespaces: Namespaces) -> None:
    run("nft", "delete", "table", "ip", f"{namespaces.tag}nat", check=False)
