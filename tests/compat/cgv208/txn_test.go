//go:build cgv208

package cgv208

import (
	"testing"

	"github.com/flotillakv/flotilla/testcluster"
	"github.com/flotillakv/flotilla/tests/compat/txnsuite"
)

func TestTxnClient(t *testing.T) {
	t.Setenv("FLOTILLA_SCHEDULER", testcluster.Start(t).Endpoint())
	txnsuite.Run(t)
}

func TestTxnSteps(t *testing.T) { txnsuite.Steps(t) }
