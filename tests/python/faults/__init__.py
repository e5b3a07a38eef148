"""Whole clusters under faults: the programs of tests/failover, tests/soak and chaos as tests."""
