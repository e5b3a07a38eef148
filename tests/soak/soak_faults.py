"""The faults of a soak run. Only one node is ever restarted, because a restart would hide a leak."""

import contextlib
import itertools
import random
import signal
import time
from collections.abc import Callable, Iterator

from harness.cluster import operate, rooms
from harness.node import Node
from telephony.telephone_network import TelephoneNetwork

NODES = 3
RESTARTED = 2
# Long enough for the other nodes to declare a silent one dead.
FAULT_S = 15
RECOVERY_S = 120


class Faults:
    """Causes one fault at a time, and keeps new clients away from its node as a load balancer would."""

    def __init__(self, network: TelephoneNetwork) -> None:
        self.network = network
        self.avoided: int | None = None

    def node(self, number: int) -> Node:
        return self.network.cluster.nodes[f"node{number}"]

    def entrance(self) -> Node:
        """A node for a client's next request."""
        return self.node(random.choice([number for number in range(NODES) if number != self.avoided]))

    def schedule(self) -> Iterator[tuple[Callable[[int], None], int]]:
        """Each fault with the number of its node, without end."""
        for turn in itertools.count():
            yield self.freeze, turn % NODES
            yield self.kill, RESTARTED
            yield self.drain, (turn + 1) % NODES
            yield self.move, turn % NODES
            yield self.partition, (turn + 2) % NODES
            yield self.restart, RESTARTED

    def cause(self, fault: Callable[[int], None], number: int) -> None:
        """Returns once all nodes serve again."""
        self.avoided = number
        try:
            fault(number)
            self.network.cluster.await_all(RECOVERY_S)
        finally:
            self.avoided = None

    def freeze(self, number: int) -> None:
        self.node(number).process.send_signal(signal.SIGSTOP)
        time.sleep(FAULT_S)
        self.node(number).process.send_signal(signal.SIGCONT)

    def kill(self, number: int) -> None:
        self.node(number).kill()
        time.sleep(FAULT_S)
        self.start(number)

    def restart(self, number: int) -> None:
        code = self.node(number).stop(RECOVERY_S)
        self.start(number)
        assert code == 0, f"exit code {code}"

    def start(self, number: int) -> None:
        """A busy machine can miss the launcher's deadline, and the run needs its third node."""
        with contextlib.suppress(RuntimeError):
            self.network.start(number)
            return
        self.network.start(number)

    def drain(self, number: int) -> None:
        name = self.node(number).name
        try:
            operate(self.entrance(), f"nodes/{name}/drain")
            time.sleep(FAULT_S)
        finally:
            operate(self.entrance(), f"nodes/{name}/undrain")

    def move(self, number: int) -> None:
        """Moves the meetings to a node. The other rooms would end before their turn."""
        for name in rooms(self.entrance()):
            if name.startswith("meeting-"):
                operate(self.entrance(), f"rooms/{name}/move", to=self.node(number).name)

    def partition(self, number: int) -> None:
        try:
            self.network.spaces.part({number})
            time.sleep(FAULT_S)
        finally:
            self.network.spaces.heal()
