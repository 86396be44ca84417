//go:build linux

package clients

import (
	"flag"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/tests/process"
)

var (
	enabled    = flag.Bool("clients", false, "run the tests, which need Debian's Python with pip, and Node.js with npm")
	seed       = flag.Uint64("seed", uint64(time.Now().UnixNano()), "chooses the gateways that are killed and frozen")
	scale      = flag.Int("scale", 1, "multiplies the goals of the campaign")
	longFreeze = flag.Bool("long-freeze", false, "keep a gateway frozen until the watches have left it")
	plant      = flag.Bool("plant", false, "run a campaign against each planted bug")
)

// installDir has the installations, which all tests share.
var installDir string

func TestMain(m *testing.M) {
	var err error
	if installDir, err = os.MkdirTemp("", "flotilla-clients-"); err != nil {
		panic(err)
	}
	defer os.RemoveAll(installDir)
	defer process.Forget()
	m.Run()
}

func requireFlag(t *testing.T) {
	if !*enabled {
		t.Skip("make clients runs it")
	}
}

func binary(t *testing.T) string {
	path, err := process.Binary()
	require.NoError(t, err)
	return path
}
