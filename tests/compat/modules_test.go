package compat

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/mod/modfile"
	"golang.org/x/mod/semver"
)

// cgv208 requires the product, so the go command refuses to build it while it lists an older
// version of one of the product's dependencies. This test says so without the module proxy.
func TestNewestClientFollowsTheProductsModules(t *testing.T) {
	product := requirements(t, "../../go.mod")
	for path, version := range requirements(t, "cgv208/go.mod") {
		if semver.Compare(version, product[path]) < 0 {
			t.Errorf("the product requires %s %s, not %s: run `go mod tidy` in tests/compat/cgv208", path, product[path], version)
		}
	}
}

// requirements returns the versions of a go.mod by module path.
func requirements(t *testing.T, name string) map[string]string {
	t.Helper()
	text, err := os.ReadFile(name)
	require.NoError(t, err)
	file, err := modfile.Parse(name, text, nil)
	require.NoError(t, err)
	versions := map[string]string{}
	for _, r := range file.Require {
		versions[r.Mod.Path] = r.Mod.Version
	}
	return versions
}
