package upgrade_test

import (
	"cmp"
	"flag"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/release"
	"github.com/flotillakv/flotilla/tests/upgrade"
)

var (
	// earlier leaves out a release without a commit, which is this checkout.
	earlier = slices.DeleteFunc(release.All(), func(r release.Release) bool { return r.Commit == "" })

	first  = newReleased("released", earlier[0])
	second = newReleased("second", earlier[1])
	third  = newReleased("third", earlier[2])
	fourth = newReleased("fourth", earlier[3])
	fifth  = newReleased("fifth", earlier[4])
	latest = newReleased("last", earlier[len(earlier)-1])
)

// buildDir holds the binaries of the releases. TestMain creates it.
var buildDir string

// released is the binary of a release. It is built when the first test needs it.
type released struct {
	release.Release
	given *string // by a flag
	build func() error
}

func newReleased(flagName string, of release.Release) *released {
	r := &released{Release: of}
	r.given = flag.String(flagName, "", "binary of release "+r.Number+"; built from the repository's history if not given")
	r.build = sync.OnceValue(func() error { return upgrade.Build(r.path(), r.Commit) })
	return r
}

// path identifies the binary without building it.
func (r *released) path() string {
	return cmp.Or(*r.given, filepath.Join(buildDir, "flotilla-"+r.Number))
}

// binary returns the path of the binary, which is ready to run.
func (r *released) binary(t *testing.T) string {
	t.Helper()
	if *r.given == "" {
		require.NoError(t, r.build())
	}
	return r.path()
}
