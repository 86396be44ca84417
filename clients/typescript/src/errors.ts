/** The base of all errors of this package. Except after OutcomeUnknownError, the call had no effect. */
export class FlotillaError extends Error {
  /** A stable code, which docs/reference/errors.md explains. */
  readonly code: string;

  constructor(code: string, message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = new.target.name;
    this.code = code;
  }
}

/** A write was sent, and may have taken effect or may still do so. */
export class OutcomeUnknownError extends FlotillaError {
  constructor(message: string, options?: ErrorOptions) {
    super("outcome_unknown", message, options);
  }
}

/** No gateway could serve the call in time. */
export class UnavailableError extends FlotillaError {
  constructor(message: string, options?: ErrorOptions) {
    super("unavailable", message, options);
  }
}

/** No site has served in time, because the gateways that responded belong to a standby or an old site. */
export class NotServingError extends UnavailableError {
  override readonly code = "not_serving";
}

/** Another site was promoted during a scan, and does not have its snapshot. Begin the scan again. */
export class SiteChangedError extends UnavailableError {
  constructor() {
    super("another site has been promoted since the first read: begin again");
  }
}

/** Other transactions kept changing what an update had read, until its timeout. */
export class ConflictError extends FlotillaError {
  constructor(message: string) {
    super("write_conflict", message);
  }
}

/** The key does not have the commit timestamp that ifCommitTs requires. */
export class ConditionFailedError extends FlotillaError {
  constructor(message: string) {
    super("failed_precondition", message);
  }
}

/** The token or certificate is not valid, or its user lacks the permission. */
export class PermissionDeniedError extends FlotillaError {
  constructor(message: string) {
    super("permission_denied", message);
  }
}

/** An argument is malformed, or exceeds a limit. */
export class InvalidRequestError extends FlotillaError {
  constructor(message: string) {
    super("invalid_request", message);
  }
}

/** Garbage collection has passed the snapshot or the position. */
export class TooOldError extends FlotillaError {
  constructor(message: string) {
    super("too_old", message);
  }
}

/** The lock has another holder, and the caller has chosen not to wait. */
export class LockHeldError extends FlotillaError {
  constructor(message: string) {
    super("failed_precondition", message);
  }
}

/** The lock is no longer held. */
export class LockLostError extends FlotillaError {
  constructor(message: string) {
    super("lock_lost", message);
  }
}

/** Returns the error for a code that a gateway has sent. */
export function gatewayError(code: string, message: string): FlotillaError {
  switch (code) {
    case "outcome_unknown":
      return new OutcomeUnknownError(message);
    case "unavailable":
    case "timeout":
    case "canceled":
      return new UnavailableError(message);
    case "not_serving":
      return new NotServingError(message);
    case "permission_denied":
      return new PermissionDeniedError(message);
    case "invalid_request":
      return new InvalidRequestError(message);
    case "too_old":
      return new TooOldError(message);
    default:
      return new FlotillaError(code, message);
  }
}

export function invalidConfig(message: string): FlotillaError {
  return new FlotillaError("invalid_config", message);
}

/** Returns the error for a write that was sent before the given failure. */
export function outcomeUnknown(cause: unknown): OutcomeUnknownError {
  if (cause instanceof OutcomeUnknownError) return cause;
  return new OutcomeUnknownError(`the write may have taken effect, or may still do so: ${describe(cause)}`, { cause });
}

export function describe(error: unknown): string {
  // A host with several addresses fails with an AggregateError, which has no message.
  if (error instanceof AggregateError) return error.errors.map(describe).join(", ");
  return error instanceof Error ? error.message : String(error);
}
