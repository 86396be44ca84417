//go:build linux

package clients

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/tests/process"
)

// TestPackages installs each package in both ways, and runs its own tests on an empty cluster.
func TestPackages(t *testing.T) {
	requireFlag(t)
	for _, l := range []*language{python, typescript} {
		t.Run(l.name, func(t *testing.T) {
			t.Parallel()
			fromArchive := installed(t, l)[1]

			ctx, cancel := context.WithTimeout(t.Context(), wait.Deadline)
			defer cancel()
			dev, err := process.StartDev(ctx, binary(t), t.TempDir(), 1)
			require.NoError(t, err)
			t.Cleanup(func() { require.NoError(t, dev.Kill()) })

			lines := strings.Split(l.test(t, fromArchive, "FLOTILLA_TEST_GATEWAY=http://"+dev.Ready.Gateway), "\n")
			t.Log(strings.Join(lines[max(0, len(lines)-10):], "\n"))
		})
	}
}
