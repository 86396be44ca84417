// Package commithook gives the journal of etcd's API options of kv/client that are not part of its
// public API. Package kv/client sets the variables.
package commithook
