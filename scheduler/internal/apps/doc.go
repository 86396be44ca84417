// Package apps lists and removes applications, and hands out the ports of etcd's API.
//
// An application has no record of its own: it is a user with a grant on a keyspace. The functions here
// read or edit a catalog, given what the gateways have reported. Their callers store the result.
// docs/adr/0069-applications.md has the reasons.
package apps
