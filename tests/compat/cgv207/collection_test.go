package cgv207

import (
	"testing"

	"github.com/flotillakv/flotilla/tests/compat/txnsuite"
)

func TestTxnCollection(t *testing.T) { txnsuite.Collection(t, txnsuite.AdvanceByOperator(t)) }
