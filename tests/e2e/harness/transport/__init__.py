"""What the hand-written clients need below HTTP."""
