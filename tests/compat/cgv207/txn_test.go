package cgv207

import (
	"testing"

	"github.com/flotillakv/flotilla/tests/compat/txnsuite"
)

func TestTxnClient(t *testing.T) { txnsuite.Run(t) }

func TestTxnPairs(t *testing.T) { txnsuite.Pairs(t) }

func TestTxnBank(t *testing.T) { txnsuite.Bank(t) }

// TestNoTransactionAmongRawKeys runs after the raw suite, on its cluster.
func TestNoTransactionAmongRawKeys(t *testing.T) { txnsuite.OnRawKeys(t) }

func TestTxnSteps(t *testing.T) { txnsuite.Steps(t) }
