//go:build linux

package clients

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

var typescript = &language{name: "typescript", install: installTypeScript, test: testTypeScript}

func installTypeScript(t *testing.T, source, dir string, archive bool) *installation {
	app, what := filepath.Join(dir, "app"), source
	if archive {
		run(t, source, nil, "npm", "pack", "--pack-destination", dir)
		what = onlyMatch(t, dir+"/*.tgz")
	}
	run(t, app, nil, "npm", "install", what)
	modules := onlyMatch(t, app+"/node_modules/[^.]*") // the package has no dependency

	// This checks the workload against the installed declarations. Building the package has put the
	// compiler into the package's source.
	tools := filepath.Join(source, "node_modules")
	run(t, app, nil, tools+"/.bin/tsc", "--typeRoots", tools+"/@types", "--outDir", "out")
	return &installation{
		language: "typescript", source: source, modules: filepath.Join(modules, "dist"),
		interpreter: "node", workload: filepath.Join(app, "out", "main.js"),
	}
}

func testTypeScript(t *testing.T, in *installation, env ...string) string {
	out := run(t, in.source, env, "npm", "test")
	require.Regexp(t, `(?s) pass [1-9].* skipped 0\n`, out, "no test may be skipped")
	return out
}
