// Package judges runs the tests of Kubernetes and etcd against etcd's API on Flotilla. Both are
// dependencies, and none of their files is in this repository. They use the cluster of package
// tests/etcd/faults, which needs Linux. A failed test names the directory with its logs.
//
// # Kubernetes's storage tests
//
// `make campaign NAME=etcd-storage` runs all tests of k8s.io/apiserver/pkg/storage/etcd3, with their
// package testserver replaced: a test that would start an etcd gets a new keyspace. The only other
// change is one argument in their setup, which separateCompactor explains.
//
// They then run again with a random fault before one of the first four transactions in each keyspace,
// if there are that many. These tests take any error for a failure, so they can pass only faults
// that a client sees as a delay:
//
//   - The leading scheduler is killed or paused for a second. Or a gateway or the sequencer is paused or
//     cut off, too briefly for its links to end. The test continues meanwhile.
//   - The sequencer is killed, paused or cut off between two requests, until another store has
//     taken over. The test continues when the old one is back. Tests of watches and leases are
//     spared: their leases are short, and an outage of three seconds ends a watch that requires a leader.
//   - The sequencer, one gateway or all three are killed and started again between two requests, while
//     watches are open. A write in flight would have an unknown outcome.
//   - The tests with short time limits, which timedTests lists, get no fault. They can also fail on a
//     busy machine.
//
// # etcd's robustness checks
//
// `make campaign NAME=etcd-robustness` runs four kinds of traffic of
// go.etcd.io/etcd/tests/v3/robustness, with watches and compactions. Faults come at any moment. They
// include killing all processes of a role, and killing, pausing and cutting off the sequencer until
// it has been replaced, with separate roles and with one process for each host. etcd's validation
// then checks linearizability, the guarantees of watches, and reads at old revisions. A check that is
// skipped, or has nothing to check, fails the test.
//
// The last two checks need the persisted requests, which etcd's own tests take from its write-ahead
// log. Here they come from the journal's rows in the stores, without a gateway's help.
//
// That traffic renews no lease. So TestLeases keeps leases alive through each fault of the sequencer,
// and requires that an abandoned one ends during the fault, but not early.
package judges
