// Package rawsuite makes every call of client-go's raw client against a running cluster,
// and compares the results with an in-memory model.
//
// The modules cgv204 and cgv207 each compile it with their release of the client, so it
// uses only calls that both have. The environment names the cluster; the runner in
// tests/compat starts one for each module.
//
// The package imports nothing from the product: its results must hold for a user who has
// only a client and an address.
package rawsuite
