// Package txnsuite drives the transactional client of client-go against a running
// cluster. Run makes every public call of an optimistic transaction once. Pairs and Bank
// commit transactions over several regions and check at every read that no transaction is
// seen in part, also while regions split, leaders move and stores are killed.
//
// The environment names the cluster; the runner in tests/compat starts one. A Link is a
// proxy between a client and the stores. It can delay requests, and cut a client off
// between two of them.
//
// The suite is built with two releases of the client (../go.mod and ../v204.mod), so it
// uses only calls that both have.
//
// The package imports nothing from the product: its results must hold for a user who has
// only a client and an address.
package txnsuite
