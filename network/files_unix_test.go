//go:build unix

package network

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Go raises the soft limit of every process to the hard one. Should it stop doing so, this
// package must.
func TestSoftLimitIsRaised(t *testing.T) {
	const soft = 100
	if os.Getenv("FLOTILLA_TEST_LIMIT") != "" {
		require.Greater(t, FileLimit(), soft)
		return
	}
	if FileLimit() <= soft {
		t.Skip("the hard limit is as low")
	}
	c := exec.Command("sh", "-c", `ulimit -Sn 100 && exec "$0" -test.run TestSoftLimitIsRaised`, os.Args[0])
	c.Env = append(os.Environ(), "FLOTILLA_TEST_LIMIT=1")
	said, err := c.CombinedOutput()
	require.NoError(t, err, "%s", said)
}

func TestOpenFilesAreCounted(t *testing.T) {
	before := openFiles()
	if before == 0 {
		t.Skip("this system does not say")
	}
	for range 5 {
		f, err := os.Open(os.DevNull)
		require.NoError(t, err)
		defer f.Close()
	}
	require.Equal(t, before+5, openFiles(), strings.Join(os.Args, " "))
}
