package upgrade_test

import (
	"flag"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/tests/upgrade"
)

var givenLast = flag.String("last", "", "binary of the last release; built from the repository's history if not given")

// buildDir holds the binary of the last release. TestMain creates it.
var buildDir string

var buildLast = sync.OnceValues(func() (string, error) {
	binary := filepath.Join(buildDir, "flotilla")
	return binary, upgrade.Build(binary, upgrade.LastRelease().Commit)
})

// released returns the binary of the last release, which is built when the first test needs it.
func released(t *testing.T) string {
	t.Helper()
	if *givenLast != "" {
		return *givenLast
	}

	binary, err := buildLast()
	require.NoError(t, err)
	return binary
}
