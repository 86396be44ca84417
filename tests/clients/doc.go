// Package clients tests the packages for Python and TypeScript as their users get them. `make clients`
// runs it, on Linux with Debian's Python and with Node.js.
//
// Each package is installed twice, from copies outside the checkout: from its folder, and from an
// archive that pip's or npm's tools have built. TestPackages then runs the package's own tests.
//
// # The campaign
//
// TestCampaign starts the cluster of `flotilla init`, and the workloads in the folders python and
// typescript, one process for each installation. Two connect by the client folder, and two by URLs and
// a token. All of them work on the same keys, with concurrent workers for these tasks:
//
//   - transfers that are idempotent by their receipts, plain transfers, and plain transfers whose
//     client gives up after half a second;
//   - increments of a counter;
//   - a rule over two keys and a rule over a range, which write skew and phantoms would break;
//   - a queue of jobs in ordered keys;
//   - guarded writes under a lock, for which the Go client competes too;
//   - a watch.
//
// The test freezes the gateway that all workloads use. Then it kills and restarts gateways: all
// of them while commits are waiting, and those that the seed chooses at arbitrary moments. It also
// deletes the lock's key. It continues until each language has met enough lost responses and conflicts
// (goals_test.go), and prints the counts.
//
// The checks use only the Go client. A watch replays every commit, and the rules must hold after each
// (history_test.go). Each workload writes the outcome of every call to a journal, which must agree with
// the final keys (audit_test.go). TestPlantedBugs shows that these checks find bugs in the packages.
//
// A change and its mark arrive almost together, so a kill rarely separates them. The packages' own tests
// cover the repeated changes that would follow.
package clients
