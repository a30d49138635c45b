"""What `machine probe` has found between the machines, and whether they are fast enough."""

from typing import Any

from connection import document
from installation.machine import Machine

SHAPE = [{"address": str, "round_trip_us": int, "small": [int], "large": [int]}]  # for health.fits()
PORTS = {"gossip-port": 7946, "tunnel-port": 7948}
LARGE_BYTES = 1280
# A page with 100 queries then waits 0.2 s for the network, and a site writes 25 new files a second.
ROUND_TRIP_MS, FLUSH_MS = 2, 10


def ports_of(text: str) -> list[int]:
    return [int(document.top(text).word(key) or port) for key, port in PORTS.items()]


def words(machine: Machine, machines: list[Machine], ports: list[int], seconds: int) -> list[str]:
    return ["machine", "probe", str(seconds), ",".join(map(str, ports)), ",".join(one.endpoint for one in machines if one is not machine)]


def problems(results: list[dict[str, Any]], machines: list[Machine], ports: list[int]) -> list[str]:
    """Of one machine."""
    names, found = {one.endpoint: one.name for one in machines}, []
    for port in ports:
        if silent := [names.get(one["address"], "?") for one in results if port not in one["small"]]:
            found.append(f"no UDP packet passes to {' '.join(silent)} and back on port {port}: open that port between the machines")
    if narrow := [names.get(one["address"], "?") for one in results if set(one["small"]) - set(one["large"])]:
        found.append(f"only small UDP packets pass to {' '.join(narrow)} and back, expected an MTU of {LARGE_BYTES} or more")
    return found


def warnings(machine: Machine) -> list[str]:
    found = []
    if machine.round_trip_ms > ROUND_TRIP_MS:
        found.append(f"a round trip takes {machine.round_trip_ms:.1f} ms, expected at most {ROUND_TRIP_MS}: pages wait for it with each query")
    if machine.role == "data" and machine.flush_ms > FLUSH_MS:
        found.append(f"a flush of its disk takes {machine.flush_ms:.1f} ms, expected at most {FLUSH_MS}: each write waits for it")
    return found
