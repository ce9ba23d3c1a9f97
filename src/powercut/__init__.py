"""raftkv-powercut: cuts the power under a real kernel. docs/reference/raftkv-powercut.md describes it."""
