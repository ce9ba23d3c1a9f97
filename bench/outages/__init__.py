"""The parts of bench/availability."""
