package doctor

import (
	"cmp"
	"strings"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

// wantedFiles is the limit for open files below which a server logs a warning.
const wantedFiles = 4096

// judgeFileLimit takes 0 for a limit that is not known.
func judgeFileLimit(limit int) check {
	c := check{Name: "open-files"}
	switch {
	case limit == 0:
		return c.is(skipped, "unknown", "this system reports no limit")
	case limit < wantedFiles:
		return c.is(warning, "low", "the limit is %d, and a server wants at least %d", limit, wantedFiles).
			try("raise the hard limit: LimitNOFILE=131072 for systemd, or nofile in /etc/security/limits.conf")
	}
	return c.ok("the limit is %d", limit)
}

// judgeFiles takes the result of the server's own check of the files that its configuration names.
func judgeFiles(err error) check {
	c := check{Name: "configuration"}
	if err != nil {
		return c.is(failed, "unusable", "%s", strings.ReplaceAll(err.Error(), "\n", "; ")).
			try("%s", cmp.Or(command.Advice(err), "correct the file, or the setting that names it"))
	}
	return c.ok("the settings and the files that they name are valid")
}
