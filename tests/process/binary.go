package process

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
)

// BinaryVariable names the environment variable that gives the binary to run.
const BinaryVariable = "FLOTILLA_BIN"

// Binary is the path of the flotilla binary: the one the environment names, or one
// built now, once in the life of this process.
func Binary() (string, error) {
	if path := os.Getenv(BinaryVariable); path != "" {
		return filepath.Abs(path)
	}
	return built()
}

// builtIn is the directory that built has created, if it has run.
var builtIn string

var built = sync.OnceValues(func() (string, error) {
	root, err := Root()
	if err != nil {
		return "", err
	}
	dir, err := os.MkdirTemp("", "flotilla-bin-")
	if err != nil {
		return "", err
	}
	builtIn = dir
	path := filepath.Join(dir, "flotilla")
	build := exec.Command("go", "build", "-trimpath", "-ldflags=-s -w", "-o", path, "./cmd/flotilla")
	build.Dir, build.Env = root, append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		_ = os.RemoveAll(dir)
		return "", fmt.Errorf("build flotilla: %w: %s", err, out)
	}
	return path, nil
})

// Forget removes what Binary built. Test binaries call it at their end.
func Forget() {
	if builtIn != "" {
		_ = os.RemoveAll(builtIn)
	}
}

// Root is the directory of the project's go.mod.
func Root() (string, error) {
	out, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		return "", fmt.Errorf("find the module: %w", err)
	}
	file := strings.TrimSpace(string(out))
	if filepath.Base(file) != "go.mod" {
		return "", fmt.Errorf("%q is outside a module", file)
	}
	return filepath.Dir(file), nil
}
