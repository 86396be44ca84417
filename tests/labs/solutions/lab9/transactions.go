package lab9

import (
	"github.com/flotillakv/flotilla/tests/labs/solutions/lab6"
	"github.com/flotillakv/flotilla/tests/labs/solutions/lab7"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/host"
)

// Transactions chooses the steps that run on top of the store: those of your labs 6 and 7
// (host.OwnTransactions), or Flotilla's (host.ProductTransactions). Both earn the same points.
//
//lab:gap 9e.2 standalone return host.ProductTransactions()
func Transactions() host.Transactions { return host.OwnTransactions(lab6.New(), lab7.New()) }
