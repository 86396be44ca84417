//go:build keyspaces

package cgv208

import (
	"testing"

	"github.com/flotillakv/flotilla/tests/compat/txnsuite"
)

func TestTxnKeyspaces(t *testing.T) { txnsuite.Keyspaces(t) }

func TestTxnClientInAKeyspace(t *testing.T) { txnsuite.RunInKeyspace(t) }
