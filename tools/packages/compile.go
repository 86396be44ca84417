package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

const mainPackage = "./cmd/flotilla"

type platform struct{ os, arch string }

func parsePlatforms(names []string) ([]platform, error) {
	if len(names) == 0 {
		return nil, errors.New("name at least one platform, as in PLATFORMS=linux/amd64")
	}
	var platforms []platform
	for _, name := range names {
		parts := strings.Split(name, "/")
		if len(parts) != 2 || parts[0] == "" || parts[1] == "" {
			return nil, fmt.Errorf("%q is not a platform; write them as in PLATFORMS='linux/amd64 darwin/arm64'", name)
		}
		platforms = append(platforms, platform{parts[0], parts[1]})
	}
	return platforms, nil
}

// runGo runs the go command for the platform, and overrides the user's settings that would change
// the binary.
func (p platform) runGo(args ...string) (string, error) {
	cmd := exec.Command("go", args...)
	cmd.Env = append(os.Environ(), "GOOS="+p.os, "GOARCH="+p.arch, "CGO_ENABLED=0",
		"GOFLAGS=-trimpath -gcflags=all=-dwarf=false -buildvcs=false",
		"GOWORK=off", "GOEXPERIMENT=", "GOFIPS140=off", "GOAMD64=v1", "GOARM64=v8.0", "GORISCV64=rva20u64")
	return output(cmd)
}

// compile builds the binary, and returns its path.
func (b builder) compile(p platform) (string, error) {
	binary := filepath.Join(b.work, p.os+"_"+p.arch, "flotilla")
	if p.os == "windows" {
		binary += ".exe"
	}
	flags := fmt.Sprintf("-s -w -X main.version=%s -X github.com/flotillakv/flotilla/cmd/flotilla/cli.linkedCommit=%s", b.version, b.commit)
	_, err := p.runGo("build", "-ldflags", flags, "-o", binary, mainPackage)
	return binary, err
}

// output runs a command, and returns what it printed without the final newline.
func output(cmd *exec.Cmd) (string, error) {
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", cmd, err, &stderr)
	}
	return strings.TrimSuffix(string(out), "\n"), nil
}
