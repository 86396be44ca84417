// Package roundtrips has a test that counts the sequential round trips of the Go client's calls and
// of the gateway's requests. Others check the times of etcd's leases and of a change of sequencer.
//
// A real scheduler and three real stores run in the virtual time of package synctest, in which
// computing and disks take no time. Every link has the same delay, so the virtual duration of a
// call is its number of round trips, on any machine.
//
// # The exploration of the sequencer
//
// TestExploration runs the etcdstore.Store of three gateways, of which two call a store directly. Their
// clients read, list, put, compare and swap, hold leases, compact and watch. In every fourth seed, a
// further Store commits its own writes, like a gateway of 0.6.0. A seed draws the requests and these faults:
//
//   - Stores crash, stop, and lose their links to each other or to the gateways.
//   - The journal's region splits, changes its leader, and rejects single entries.
//   - The messages of links are lost, late or repeated, except where the protocol relies on TCP.
//   - A gateway's other requests to a store are lost, late or repeated, and the responses are lost or late.
//   - Gateways crash, and lose their links. Unlike those of a stopped process, their timers continue
//     meanwhile. The tests in tests/etcd/judges stop real processes.
//
// The history must be linearizable, by the checker of tests/cluster. No lease may end before a time
// that its holder was promised. All gateways must report the same events, in which each put appears
// as its response has said, and at most once. Each list must agree with those events. A snapshot of the
// journal, as a backup takes it, must have all earlier writes and never change. After the faults every
// gateway must write again.
//
// Go's scheduler chooses the order of goroutines, so a seed repeats its faults only roughly. Run a
// seed that has failed several times. `make campaign NAME=sequencer-sim` runs many seeds, and
// `make mutants SUITE=sequencer` shows that they find planted bugs.
package roundtrips
