// Joins what three routes say about each user: its keyspaces, its credentials and its requests.

import type { Access, App, Grant, RevokedUser, Time, Token, Usage, UserUsage } from "./api/types";
import { secondsOf } from "./text/numbers";

export interface Credential {
  kind: "certificate" | "token";
  serial: string;
  state: Token["state"];
  /** Absent if a token never expires, or if the cluster has not seen a certificate. */
  expires?: Time;
  lastUsed?: Time;
}

/** A user with a permission on a keyspace is an application. */
export interface User {
  name: string;
  apps: App[];
  /** The permissions that name no keyspace. */
  otherGrants: Grant[];
  administrator: boolean;
  credentials: Credential[];
  revocation?: RevokedUser;
  usage?: UserUsage;
}

/** Returns the users by name. A viewer who is no administrator has no access. now is in Unix seconds. */
export function usersOf(apps: App[], access: Access | undefined, usage: Usage | undefined, now: number): User[] {
  const users = new Map<string, User>();
  const named = (name: string): User => {
    const user = users.get(name) ?? { name, apps: [], otherGrants: [], administrator: false, credentials: [] };
    users.set(name, user);
    return user;
  };

  for (const app of apps) named(app.name).apps.push(app);
  for (const grant of access?.grants ?? []) {
    if (!grant.keyspace) named(grant.user).otherGrants.push(grant);
  }
  for (const { user, serial, state, expires, last_seen: lastUsed } of access?.tokens ?? []) {
    named(user).credentials.push({ kind: "token", serial, state, expires, lastUsed });
  }
  for (const { user, serial, revoked, administrator, expires, last_seen: lastUsed } of access?.certificates ?? []) {
    const state = revoked ? "revoked" : expires && secondsOf(expires) <= now ? "expired" : "valid";
    named(user).credentials.push({ kind: "certificate", serial, state, expires, lastUsed });
    named(user).administrator ||= administrator && !revoked;
  }
  for (const revocation of access?.revoked_users ?? []) {
    addRevocation(named(revocation.user), revocation, access?.revoked ?? []);
  }
  for (const counts of usage?.users ?? []) {
    if (counts.user) named(counts.user).usage = counts;
  }
  return [...users.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
}

/**
 * The cluster learns of a certificate when it is used. Until then, the only trace of a new application's
 * certificate is that the revocation of its name spares it.
 */
function addRevocation(user: User, revocation: RevokedUser, revokedSerials: string[]): void {
  if (!revocation.precaution) user.revocation = revocation;

  const serial = revocation.except_serial;
  const isSparedOrRenewal = (c: Credential) =>
    c.serial === serial || (c.kind === "certificate" && c.state !== "revoked");
  if (serial && !user.credentials.some(isSparedOrRenewal)) {
    user.credentials.push({
      kind: "certificate",
      serial,
      state: revokedSerials.includes(serial) ? "revoked" : "valid",
    });
  }
}

export const works = (c: Credential): boolean => c.state === "valid" || c.state === "replaced";

const sorted = (times: (Time | undefined)[]): Time[] =>
  times.filter((time) => time !== undefined).sort((a, b) => secondsOf(a) - secondsOf(b));

/** Returns when the first of the credentials that still work expires. */
export const nextExpiry = (user: User): Time | undefined =>
  sorted(user.credentials.filter(works).map((c) => c.expires))[0];

export const lastUse = (user: User): Time | undefined =>
  sorted([user.usage?.last_served, ...user.credentials.map((c) => c.lastUsed)]).at(-1);
