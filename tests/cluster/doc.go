// Package cluster kills real processes and checks the data that survives.
//
// A scheduler and three stores run as four processes, which the tests kill with signal 9
// and restart. Writers with separate keys record their acknowledged writes (ledger.go).
// Other clients share a few hot keys and record a history of calls and responses
// (history.go). At the end, every acknowledged write must exist, no write that was
// reported to have no effect may exist, and porcupine must find each history
// linearizable.
//
// TestChaos runs five stores with a proxy on every link between them (process.Network).
// It injects several faults at once, also into majorities. After each round the cluster
// must resume promptly.
//
// TestTransactionsUnderChaos runs the workloads of tests/isolation under the same faults,
// and also kills clients. It mixes optimistic, pessimistic and serializable transactions, locking
// reads, follower reads and stale reads. Meanwhile ranges are deleted, and a user who may only read
// invents outcomes for locks. It runs only with -histories.
//
// TestWatchUnderChaos compares the copies that watches keep with a scan at each mark, and restores
// the chain of backup follow to random moments. It runs only with -watch.
//
// TestGatewaysUnderChaos records histories through two gateways, over HTTP and gRPC, for the
// checkers of linearizability and of isolation.
//
// TestLocksUnderChaos pauses the holders of locks beyond their deadlines, and checks their guarded
// writes and tokens. It also checks a counter whose increments are retried with markers.
//
// Orders makes the scheduler split, merge and move regions during a test. ReadReplicas
// and CompareReplicas inspect the data of stopped stores.
//
// A kill is not a power cut, because the page cache survives it. See tests/crashfs for
// power cuts.
//
// `make faults` runs the short form; -cycles and -seed make it long and
// repeatable. Both checkers are tested on planted faults.
package cluster
