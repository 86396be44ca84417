// Package juicefs uses a running cluster the way JuiceFS keeps its metadata in TiKV, with
// 64 writers in shared directories. It contains no code of JuiceFS. It follows these facts:
//
//   - Every commit asks for one phase and for async commit.
//   - A transaction is tried up to 50 times, and again only if its error has the text "write
//     conflict" or "TxnLockNotFound". Any other error reaches the application.
//   - A single key is read at the largest timestamp, without a call to the scheduler.
//   - A directory is a range of keys, scanned in pages of 10,240.
//   - Counters are keys that all mounts read and write.
//   - The writers of one mount take turns in a directory, so only mounts conflict.
//
// The environment names the cluster; the runner in tests/compat starts it.
package juicefs
