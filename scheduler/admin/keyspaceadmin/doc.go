// Package keyspaceadmin creates, inspects and drops the keyspaces of a cluster through the
// scheduler's HTTP API. It extends the client of package admin, and returns that package's errors.
//
// docs/reference/keyspaces.md explains keyspaces, their states and their quotas.
package keyspaceadmin
