package upgrade

import (
	"fmt"
	"os"
	"os/exec"

	"github.com/flotillakv/flotilla/internal/release"
	"github.com/flotillakv/flotilla/tests/process"
)

// LastRelease returns the release from which a rolling upgrade to this checkout starts.
func LastRelease() release.Release {
	all := release.All()
	if all[len(all)-1].Commit == "" { // this checkout is that release
		return all[len(all)-2]
	}
	return all[len(all)-1]
}

// Build writes the binary of a commit to a path, from the repository's history. The build
// leaves out the paths, so that it finds its packages in the build cache next time.
func Build(binary, commit string) error {
	root, err := process.Root()
	if err != nil {
		return err
	}
	if out, err := exec.Command("git", "-C", root, "cat-file", "-e", commit+"^{commit}").CombinedOutput(); err != nil {
		return fmt.Errorf("commit %s is not in this repository's history (a shallow clone?): fetch it: %w: %s", commit, err, out)
	}
	source := binary + "-source"
	if err := os.MkdirAll(source, 0o755); err != nil {
		return err
	}
	archive := source + ".tar"
	for _, c := range []*exec.Cmd{
		exec.Command("git", "-C", root, "archive", "-o", archive, commit),
		exec.Command("tar", "-xf", archive, "-C", source),
		exec.Command("go", "-C", source, "build", "-trimpath", "-ldflags=-s -w -X main.version="+commit, "-o", binary, "./cmd/flotilla"),
	} {
		c.Env = append(os.Environ(), "CGO_ENABLED=0", "GOWORK=off", "GOGC=400")
		if out, err := c.CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", c, err, out)
		}
	}
	return nil
}
