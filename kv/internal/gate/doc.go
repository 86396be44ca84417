// Package gate enforces the catalog on a store: keyspaces, their states and quotas, and rights.
//
// A command stays inside its region, and a region belongs to at most one keyspace. The gate
// therefore decides by the region's bounds, and never by the keyspace that a request names. The
// version in a region's epoch identifies those bounds, and the command fails unless the region
// still has that version when it is served. Naming a keyspace gives no access, but lets the gate
// notice that the client or the store is out of date (identity.go).
//
// [Decide] holds the rules, and is a pure function. [Gate.Try] applies them without waiting, for
// commands that are served in groups. [Gate.Admit] handles all other cases: it reports refusals,
// waits briefly for a newer catalog, and delays requests above a quota. A [Watch] applies them to
// a stream of changes, for as long as it is open.
//
// An etcd keyspace takes writes only from servers, imports and restores (etcd.go).
//
// Only region errors, locks and the waits for locks name keys that the caller may not read.
// [Gate.HideBounds], [Gate.CheckLocks], [Gate.VisibleWaits] and [Gate.Redact] check those before a
// client gets them.
package gate
