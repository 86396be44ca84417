package upgrade

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/flotillakv/flotilla/tests/process"
)

// The commits of the releases that clusters are upgraded from.
const (
	First  = "501ab96"
	Second = "28a925c"
	Third  = "bbd5f9f"
)

// Build builds the binary of a release below dir, from the repository's history. The build
// leaves out the paths, so that it finds its packages in the build cache next time.
func Build(dir, commit string) (string, error) {
	root, err := process.Root()
	if err != nil {
		return "", err
	}
	if out, err := exec.Command("git", "-C", root, "cat-file", "-e", commit+"^{commit}").CombinedOutput(); err != nil {
		return "", fmt.Errorf("commit %s is not in this repository's history (a shallow clone?): fetch it: %w: %s", commit, err, out)
	}
	source, binary := filepath.Join(dir, "source"), filepath.Join(dir, "flotilla-"+commit)
	if err := os.MkdirAll(source, 0o755); err != nil {
		return "", err
	}
	archive := source + ".tar"
	for _, c := range []*exec.Cmd{
		exec.Command("git", "-C", root, "archive", "-o", archive, commit),
		exec.Command("tar", "-xf", archive, "-C", source),
		exec.Command("go", "-C", source, "build", "-trimpath", "-ldflags=-s -w", "-o", binary, "./cmd/flotilla"),
	} {
		c.Env = append(os.Environ(), "CGO_ENABLED=0", "GOWORK=off", "GOGC=400")
		if out, err := c.CombinedOutput(); err != nil {
			return "", fmt.Errorf("%s: %w: %s", c, err, out)
		}
	}
	return binary, nil
}
