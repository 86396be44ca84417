//go:build cgv208

package cgv208

import (
	"testing"
	"time"

	"github.com/flotillakv/flotilla/testcluster"
	"github.com/flotillakv/flotilla/tests/compat/txnsuite"
)

func TestTxnCollection(t *testing.T) {
	c := testcluster.Start(t)
	t.Setenv("FLOTILLA_SCHEDULER", c.Endpoint())
	txnsuite.Collection(t, func(d time.Duration) {
		c.Advance(d)
		c.RunGC()
	})
}
