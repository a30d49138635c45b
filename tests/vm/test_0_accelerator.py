"""The demo takes KVM where that runs a kernel at a processor's speed, and QEMU's translator elsewhere."""

import nodes  # noqa: F401, for the path to the demo
from machine import counter_rate, runs_well


def test_an_accelerator_is_taken_that_runs_a_machine(tmp_path):
    assert runs_well(str(tmp_path), "-accel", "tcg")


def test_an_accelerator_is_left_that_takes_a_microsecond_for_each_instruction(tmp_path):
    assert not runs_well(str(tmp_path), "-accel", "tcg", "-icount", "shift=10,align=on")


def test_an_accelerator_is_left_that_this_machine_does_not_have(tmp_path):
    assert not runs_well(str(tmp_path), "-accel", "none-such")


def test_an_emulated_kernel_is_told_the_rate_of_its_clock_where_the_host_knows_it(tmp_path):
    """One that measured it while the host was busy ran five times too fast."""
    def told(text):
        (tmp_path / "cpuinfo").write_text(text)
        return counter_rate(str(tmp_path / "cpuinfo"))
    assert told("cpu MHz\t\t: 3700.1\nflags\t\t: fpu tsc constant_tsc rep_good\nbogomips\t: 5192.28\n") == ["tsc_early_khz=2596140"]
    assert told("flags\t\t: fpu tsc rep_good\nbogomips\t: 5192.28\n") == []
    assert told("BogoMIPS\t: 50.00\nFeatures\t: fp asimd\n") == []
