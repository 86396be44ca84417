"""The exceptions, and the error codes that they stand for."""


class FlotillaError(Exception):
    """A failed call. `code` is one of Flotilla's stable error codes. A code without a subclass uses this class."""

    code = "failed"

    def __init__(self, message: str, code: str | None = None) -> None:
        super().__init__(message)
        if code is not None:
            self.code = code


class OutcomeUnknown(FlotillaError):
    """A write may have taken effect, or may still do so. Repeat the write only if applying it twice is safe."""

    code = "outcome_unknown"


class Unavailable(FlotillaError):
    """No gateway could serve the call within the timeout. The call had no effect."""

    code = "unavailable"


class NotServing(Unavailable):
    """No site has served within the timeout, because the gateways that responded belong to a standby or an old site."""

    code = "not_serving"


class SiteChanged(Unavailable):
    """Another site was promoted during a scan, and does not have its snapshot. Begin the scan again."""


class Conflict(FlotillaError):
    """Other transactions kept changing what an update had read, until the timeout. The update had no effect."""

    code = "write_conflict"


class ConditionFailed(FlotillaError):
    """The key does not have the commit timestamp that `if_commit_ts` names."""

    code = "failed_precondition"


class PermissionDenied(FlotillaError):
    """The user lacks a permission, or the credential is missing, wrong, expired or revoked."""

    code = "permission_denied"


class InvalidRequest(FlotillaError, ValueError):
    """An argument is invalid, or exceeds a limit."""

    code = "invalid_request"


class TooOld(FlotillaError):
    """Garbage collection has passed the snapshot or the watch's position. Begin again."""

    code = "too_old"


class LockHeld(FlotillaError):
    """The lock has another holder."""

    code = "failed_precondition"


class LockLost(FlotillaError):
    """The lock is no longer held."""

    code = "lock_lost"


def gateway_error(code: str, message: str) -> FlotillaError:
    """Return the exception for an error that a gateway has reported."""
    if code in ("unavailable", "timeout", "canceled"):
        return Unavailable(message, code)
    for error_class in (OutcomeUnknown, NotServing, PermissionDenied, InvalidRequest, TooOld):
        if code == error_class.code:
            return error_class(message)
    return FlotillaError(message, code)
