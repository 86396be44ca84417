// Requests to the scheduler that has served the page. All addresses are relative to the page.

import { type Body, parse, stringify } from "./json";

/** Returns the address of one of PD's routes. */
export const pd = (route: string): string => `../pd/api/v1/${route}`;

/** Returns the address of one of Flotilla's own routes. */
export const own = (route: string): string => pd(`flotilla/${route}`);

/** A request has failed. Its status is 0 if no response has come. */
export class Failure extends Error {
  constructor(
    message: string,
    readonly status: number,
  ) {
    super(message);
  }

  /** No scheduler has answered, or none leads. */
  get unanswered(): boolean {
    return this.status === 0 || this.status === 503;
  }

  /** The viewer's certificate does not permit the request. */
  get forbidden(): boolean {
    return this.status === 403;
  }
}

export const asFailure = (error: unknown): Failure =>
  error instanceof Failure ? error : new Failure(error instanceof Error ? error.message : String(error), 0);

export interface Request {
  method?: "GET" | "POST" | "DELETE";
  path: string;
  body?: Body;
}

/** Sends a request, and throws a Failure unless it succeeds before the signal. */
export async function call<T>({ method = "GET", path, body }: Request, signal: AbortSignal): Promise<T> {
  let response: Response;
  let text: string;
  try {
    response = await fetch(path, {
      method,
      signal,
      cache: "no-store",
      ...(body !== undefined && { body: stringify(body), headers: { "Content-Type": "application/json" } }),
    });
    text = await response.text();
  } catch {
    const outcome = method === "GET" ? "" : ", so the change may or may not have been made";
    throw new Failure(`the scheduler does not respond${outcome}`, 0);
  }
  if (!response.ok) throw new Failure(reason(text) || `HTTP status ${response.status}`, response.status);
  return (text ? parse(text) : undefined) as T;
}

function reason(text: string): string {
  try {
    const answer = JSON.parse(text) as string | { error?: string };
    return typeof answer === "string" ? answer : (answer.error ?? "");
  } catch {
    return text.slice(0, 300).trim(); // from a proxy
  }
}
