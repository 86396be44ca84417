// Package keybrowser reads users' keys for the console. It shows all keyspaces, with their prefixes.
//
// It changes nothing: it resolves no lock, waits for none, and does not decide the kind of a new
// cluster. It logs nothing, because its requests and errors may contain keys.
//
// An etcd keyspace is the exception, if it is decoded. Its rows fit together only in a
// snapshot, so the browser waits for their locks as any reader does.
//
// The member that is asked reads the keys itself, as a client of the cluster with the member's
// certificate. If it forwarded the request, the leader would see that certificate in place of the
// caller's, and would apply its own configuration.
package keybrowser
