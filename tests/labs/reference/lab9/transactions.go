package lab9

import "github.com/flotillakv/flotilla/tests/labs/suites/lab9/host"

// Transactions chooses the product's steps, which also commit asynchronously and in one phase.
func Transactions() host.Transactions { return host.ProductTransactions() }
