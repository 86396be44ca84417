//go:build linux

package standby

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/tests/process"
)

// A plantedBug replaces a text in the product, so that the follower tears its layers.
type plantedBug struct {
	name           string
	file, old, new string
}

var plantedBugs = []plantedBug{
	{"part-of-a-layer", "backup/standby_write.go",
		"return w.write(ctx, a, changes.Changes(ctx, a.source))",
		`return w.write(ctx, a, func(yield func(overlay.Change, error) bool) {
			written := 0
			for c, err := range changes.Changes(ctx, a.source) {
				if written++; written > 10 || !yield(c, err) {
					return
				}
			}
		})`},
	{"changes-after-the-end", "backup/internal/layer/tail.go",
		"nextFirst = min(nextFirst, number)",
		"nextFirst = min(nextFirst, number)\nreturn apply(change)"},
}

// TestPlantedBugs shows that the campaign can fail. Without -plant, it only checks that each bug
// still fits the source.
func TestPlantedBugs(t *testing.T) {
	root, err := process.Root()
	require.NoError(t, err)

	for _, bug := range plantedBugs {
		t.Run(bug.name, func(t *testing.T) {
			original, err := os.ReadFile(filepath.Join(root, bug.file))
			require.NoError(t, err)
			require.Equal(t, 1, strings.Count(string(original), bug.old), "%s must have %q once", bug.file, bug.old)
			if !*plant {
				return
			}

			binary := buildWith(t, root, bug.file, strings.Replace(string(original), bug.old, bug.new, 1))

			// A bug may need luck, so it gets several seeds. The first failure ends the run.
			story := exec.CommandContext(t.Context(), os.Args[0], "-test.run=TestTheSourceIsLost", "-test.failfast",
				"-campaign", fmt.Sprint("-seed=", *firstSeed), "-seeds=3")
			story.Env = append(os.Environ(), process.BinaryVariable+"="+binary, "TMPDIR="+t.TempDir())
			out, err := story.CombinedOutput()
			t.Logf("the campaign has printed:\n%s", strings.ReplaceAll(string(out), "FAIL", "failed"))
			require.Error(t, err, "the campaign has missed the bug")
			require.Contains(t, string(out), differs)
			require.Contains(t, string(out), fmt.Sprintf("keyspace %q", bankApp))
		})
	}
}

// buildWith builds the binary with other contents for one file, and returns its path.
func buildWith(t *testing.T, root, file, contents string) string {
	dir := t.TempDir()
	changed, overlay, binary := filepath.Join(dir, "changed.go"), filepath.Join(dir, "overlay.json"), filepath.Join(dir, "flotilla")
	require.NoError(t, os.WriteFile(changed, []byte(contents), 0o600))

	replacements, err := json.Marshal(map[string]any{"Replace": map[string]string{filepath.Join(root, file): changed}})
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(overlay, replacements, 0o600))

	build := exec.CommandContext(t.Context(), "go", "build", "-overlay", overlay, "-ldflags=-s -w", "-o", binary, "./cmd/flotilla")
	build.Dir = root
	out, err := build.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return binary
}
