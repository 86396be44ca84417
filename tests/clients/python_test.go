//go:build linux

package clients

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// debianPython has Debian's pip, setuptools and build. The first Python in the PATH may lack them.
const debianPython = "/usr/bin/python3"

var python = &language{name: "python", install: installPython, test: testPython}

func installPython(t *testing.T, source, dir string, archive bool) *installation {
	venv := filepath.Join(dir, "venv")
	interpreter := filepath.Join(venv, "bin", "python")

	if archive {
		// The wheel is built from the source archive, so both must be complete. The environment has
		// no other package, so the installation also shows that there is no dependency.
		run(t, dir, nil, debianPython, "-m", "build", "--no-isolation", "--outdir", "dist", source)
		run(t, dir, nil, debianPython, "-m", "venv", "--without-pip", venv)
		run(t, dir, nil, debianPython, "-m", "pip", "--python", interpreter, "install", onlyMatch(t, dir+"/dist/*.whl"))
	} else {
		// Without a network, pip must build with the system's setuptools.
		run(t, dir, nil, debianPython, "-m", "venv", "--without-pip", "--system-site-packages", venv)
		run(t, dir, nil, interpreter, "-m", "pip", "install", "--no-build-isolation", source)
	}

	modules := onlyMatch(t, venv+"/lib/python3*/site-packages/flotilla")
	require.FileExists(t, filepath.Join(modules, "py.typed"), "type checkers ignore a package without this file")
	return &installation{
		language: "python", source: source, modules: modules,
		interpreter: interpreter, workload: filepath.Join(dir, "app", "main.py"),
	}
}

func testPython(t *testing.T, in *installation, env ...string) string {
	// With -P, the tests import the installed package instead of the working directory's.
	out := run(t, in.source, env, in.interpreter, "-P", "-m", "unittest", "discover", "-s", "tests")
	require.Regexp(t, `(?m)^Ran [1-9]\d* tests.*\n\nOK$`, out, "no test may be skipped")
	return out
}
