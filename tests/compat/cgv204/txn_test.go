package cgv204

import (
	"testing"

	"github.com/flotillakv/flotilla/tests/compat/txnsuite"
)

func TestTxnClient(t *testing.T) { txnsuite.Run(t) }
