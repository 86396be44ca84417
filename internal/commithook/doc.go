// Package commithook gives the journal of etcd's API an option of kv/client that is not part of its
// public API.
package commithook
