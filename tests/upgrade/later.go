package upgrade

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/flotillakv/flotilla/tests/process"
)

// laterRelease lists the changes that turn this checkout into a release of the next feature level.
// They are all that such a release must do: a row in the table, and a store that asks for it.
var laterRelease = []struct{ file, old, new string }{
	{"internal/feature/feature.go", "const Newest = 9\n", "const Newest = 10\n\nconst Later Feature = 100 // above all real ones\n"},
	{"internal/feature/feature.go", "var levels = [...]uint64{\n", "var levels = [...]uint64{\nLater: 10,\n"},
	{"kv/node/node.go", "\tn.tasks.Go(n.startAtFloor)\n", `n.tasks.Go(n.startAtFloor)
n.tasks.Go(n.reachLater)
`},
	{"kv/node/guards.go", "\n// amend persists", `
func (n *Node) reachLater() { _ = n.level.Reach(n.ctx, feature.Later.Level()) }

// amend persists`},
}

// LaterSource returns the content of the files, by their paths, in which a release of the next
// feature level differs from the checkout at root.
func LaterSource(root string) (map[string]string, error) {
	files := map[string]string{}
	for _, change := range laterRelease {
		path := filepath.Join(root, change.file)
		if files[path] == "" {
			text, err := os.ReadFile(path)
			if err != nil {
				return nil, err
			}
			files[path] = string(text)
		}
		if n := strings.Count(files[path], change.old); n != 1 {
			return nil, fmt.Errorf("%s has %q %d times: adapt laterRelease in tests/upgrade", change.file, change.old, n)
		}
		files[path] = strings.Replace(files[path], change.old, change.new, 1)
	}
	return files, nil
}

// BuildLater builds the binary of a release of the next feature level below dir.
func BuildLater(dir string) (string, error) {
	root, err := process.Root()
	if err != nil {
		return "", err
	}
	files, err := LaterSource(root)
	if err != nil {
		return "", err
	}
	replace := map[string]string{}
	for path, text := range files {
		replace[path] = filepath.Join(dir, fmt.Sprint(len(replace), ".go"))
		if err := os.WriteFile(replace[path], []byte(text), 0o644); err != nil {
			return "", err
		}
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	overlay, binary := filepath.Join(dir, "overlay.json"), filepath.Join(dir, "flotilla-later")
	if err := os.WriteFile(overlay, text, 0o644); err != nil {
		return "", err
	}
	build := exec.Command("go", "-C", root, "build", "-trimpath", "-overlay", overlay, "-o", binary, "./cmd/flotilla")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%s: %w: %s", build, err, out)
	}
	return binary, nil
}
