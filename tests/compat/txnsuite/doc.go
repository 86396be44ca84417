// Package txnsuite drives the transactional client of client-go against a running
// cluster. Run makes every public call of an optimistic and of a pessimistic transaction, reads on
// followers, and commits transactions of 100,000 keys and of 100 MB (a tenth of that with -short).
// Pairs and Bank commit transactions over several regions and check at every read that no
// transaction is seen in part, also while regions split, leaders move and stores are killed.
//
// With FLOTILLA_ONE_ROUND=true, transactions ask for async commit and for one phase, except those
// that a test stops between two phases. Run then checks that the stores have granted both.
//
// The environment names the cluster; the runner in tests/compat starts one. A Link is a
// proxy between a client and the stores. It can delay requests, and cut a client off
// between two of them.
//
// The modules cgv201, cgv204, cgv207 and cgv208 each compile it with their release of the
// client. The newest has changed some signatures and needs the build tag cgv208; see
// release.go. The tag keyspaces adds the tests of API V2, which need v2.0.7 or later.
//
// The package imports nothing from the product: its results must hold for a user who has
// only a client and an address.
package txnsuite
