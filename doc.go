// Package flotilla is the root of Flotilla, a replicated, transactional key-value cluster that speaks
// the protocols of TiKV and etcd. This package has no code. An application needs only these:
//
//   - [github.com/flotillakv/flotilla/kv/client] reads, writes and watches keys, and runs
//     transactions. Begin there.
//   - [github.com/flotillakv/flotilla/kv/client/tuple] builds ordered keys from strings, integers and bytes.
//   - [github.com/flotillakv/flotilla/kv/client/lock] has locks and leader elections.
//   - [github.com/flotillakv/flotilla/testcluster] runs a real cluster inside a Go test.
//
// These are for programs that run or operate a cluster:
//
//   - [github.com/flotillakv/flotilla/cmd/flotilla] is the binary, with the servers and all commands.
//   - [github.com/flotillakv/flotilla/embedded] runs a cluster inside your program.
//   - [github.com/flotillakv/flotilla/backup] creates and restores backups.
//   - [github.com/flotillakv/flotilla/scheduler/admin] calls the cluster's administrative API.
//
// Most other packages are parts of the servers. The manual begins at docs/README.md in the
// repository, and the directory clients has the packages for Python and TypeScript.
package flotilla
