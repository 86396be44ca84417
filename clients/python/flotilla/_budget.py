"""The time that a call has for its attempts."""

import random
import threading
import time

# The shared generator of `random` belongs to the program, which may have seeded it.
jitter = random.SystemRandom()


class Budget:
    """Divides a call's timeout among its attempts, and pauses between them."""

    def __init__(self, seconds: float, canceled: threading.Event, max_pause: float) -> None:
        self.seconds = seconds
        self.canceled = canceled
        self.outcome_unknown = False  # whether any attempt may have had an effect
        self._deadline = time.monotonic() + seconds
        self._attempt_timeout = seconds / 4
        self._pause = 0.01
        self._max_pause = max_pause

    def is_spent(self) -> bool:
        return time.monotonic() >= self._deadline

    def remaining(self) -> float:
        """Return the time left. The result is never 0, which would make a socket non-blocking."""
        return max(self._deadline - time.monotonic(), 0.001)

    def attempt_timeout(self) -> float:
        """Return how long a gateway may be silent, so that time remains for another gateway."""
        return min(self._attempt_timeout, self.remaining())

    def extend_attempts(self) -> None:
        """Give later attempts more time, because the request may be slow at every gateway."""
        self._attempt_timeout *= 2

    def pause(self, needed: float = 0) -> bool:
        """Wait before another attempt. Return False if that would lack the needed time, or if the call is canceled."""
        seconds = jitter.uniform(self._pause / 2, self._pause)
        self._pause = min(self._pause * 2, self._max_pause)

        # A write that is sent just before the deadline would turn a known failure into an unknown outcome.
        shortest_attempt = needed + min(self.seconds / 10, 1.0)
        return seconds + shortest_attempt < self.remaining() and not self.canceled.wait(seconds)
