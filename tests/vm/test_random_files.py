"""A public stress tool damaged the filesystem within minutes, with calls that no test had thought of.

This is a short run of the generator. random-files/README.md tells how to run it for longer.
"""

from random_files import Machine

SEED, ROUNDS, OPERATIONS = 11, 8, 80  # this seed has every kind of operation in its first round, where nothing is refused


def test_random_operations_agree_with_the_model_and_leave_a_sound_filesystem(tmp_path, measured):
    result = Machine(tmp_path).run(SEED, ROUNDS, OPERATIONS)
    assert not result.faults, "\n".join(result.faults)
    measured("random file operations", result.counts["operations"])
    assert {"over-quota", "disk-full"} < set(result.counts)
    assert [name for name, count in result.counts.items() if count == 0] == [], "each kind has had an effect"
