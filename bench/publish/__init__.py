"""The parts of bench/page: what it runs, what it keeps, and how that becomes the page."""
