// The file in which the workload tells the Go test what the package has told the workload.

import { appendFileSync, openSync } from "node:fs";
import { ConflictError, LockLostError, OutcomeUnknownError, type Transaction, UnavailableError } from "flotilla-client";

/** The application ends a transaction by its own decision. */
export class Declined extends Error {}

export type Step<T> = (tx: Transaction) => Promise<T>;

/** One call of the package. workload_test.go describes the fields. */
export class Operation {
  outcome = "done";
  runs = 0;
  recovered = false;
  sum = 0;

  counted<T>(step: Step<T>): Step<T> {
    return (tx) => {
      this.runs++;
      return step(tx);
    };
  }
}

export class Journal {
  readonly #file: number;

  constructor(path: string) {
    this.#file = openSync(path, "a");
  }

  write(fields: object): void {
    appendFileSync(this.#file, `${JSON.stringify(fields)}\n`);
  }

  /** Records the outcome of a call, and returns its result if it has succeeded. */
  async record<T>(kind: string, id: string, call: (operation: Operation) => Promise<T>) {
    const operation = new Operation();
    let success: { result: T } | undefined;
    try {
      success = { result: await call(operation) };
    } catch (error) {
      operation.outcome = outcomeOf(error);
    }
    this.write({ kind, id, ...operation });
    return success;
  }
}

/** An error that no fault explains ends the workload. */
function outcomeOf(error: unknown): string {
  if (error instanceof OutcomeUnknownError) return "unknown";
  if (error instanceof ConflictError || error instanceof UnavailableError) return "failed";
  if (error instanceof LockLostError) return "lost";
  if (error instanceof Declined) return "declined";
  throw error;
}
