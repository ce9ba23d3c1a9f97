"""Work that goes on in threads while a test does something else."""

import threading

from harness.sanitizers import patient


class Background:
    """Runs calls, each (function, arguments...), in threads of their own until the end of the with.

    They have to return soon after `_stop` is set."""

    def __init__(self, *calls):
        self._stop = threading.Event()
        self._threads = [threading.Thread(target=function, args=arguments, daemon=True)
                         for function, *arguments in calls]

    def __enter__(self):
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self._stop.set()
        for thread in self._threads:
            thread.join(patient(30))
            assert not thread.is_alive(), "a thread is stuck"
