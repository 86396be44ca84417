package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"
	"golang.org/x/mod/module"
	"golang.org/x/mod/semver"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/release"
	"github.com/flotillakv/flotilla/kv/node"
)

// linkedCommit is set by make build and make packages. They do not rely on the commit that Go
// records, because that depends on untracked files and on the kind of checkout.
var linkedCommit string

// build describes the binary.
type build struct {
	Version string   `json:"version"`
	Commit  string   `json:"commit"`
	Go      string   `json:"go"`
	Target  string   `json:"target"`
	Engines []string `json:"engines"`
	Kvproto string   `json:"kvproto"`
	TiKV    string   `json:"compatible_with_tikv"`
}

func versionCommand(con *command.Console, version string) *cobra.Command {
	output := command.Format{}
	c := &cobra.Command{
		Use:   "version",
		Short: "Print version information",
		Args:  cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			return printVersion(con, version, output.JSON())
		},
	}
	output.Add(c)
	return c
}

func printVersion(con *command.Console, version string, asJSON bool) error {
	b := describeBuild(version)
	if asJSON {
		return json.NewEncoder(con.Out).Encode(b)
	}
	_, err := fmt.Fprintf(con.Out, "flotilla %s\ncommit   %s\ngo       %s %s\nengines  %s, %s\nkvproto  %s\ntikv     compatible with %s (raw keys, transactions, API V2)\n",
		b.Version, b.Commit, b.Go, b.Target, b.Engines[0], b.Engines[1], b.Kvproto, b.TiKV)
	return err
}

func describeBuild(version string) build {
	info, _ := debug.ReadBuildInfo()
	commit := cmp.Or(linkedCommit, commitOf(info))
	return build{
		Version: cmp.Or(version, versionOf(info, commit)), Commit: commit,
		Go: runtime.Version(), Target: runtime.GOOS + "/" + runtime.GOARCH,
		Engines: []string{node.Badger, node.Pebble}, Kvproto: moduleVersion("github.com/pingcap/kvproto"), TiKV: node.TiKVVersion,
	}
}

// versionOf returns the tag that Go recorded. Without one, it returns the number of the newest
// release in the source, and the commit, which tells the builds after that release apart.
func versionOf(info *debug.BuildInfo, commit string) string {
	if info != nil && semver.IsValid(info.Main.Version) && !module.IsPseudoVersion(info.Main.Version) {
		return info.Main.Version
	}
	if commit == "unknown" {
		return release.Number() + "+dev"
	}
	return release.Number() + "+" + command.ShortCommit(commit)
}

// commitOf returns the revision that Go recorded, or "unknown". A build from a checkout has the
// full revision; go install MODULE@REVISION leaves only a prefix, in the version.
func commitOf(info *debug.BuildInfo) string {
	if info == nil {
		return "unknown"
	}
	revision, dirty := "", ""
	for _, s := range info.Settings {
		switch {
		case s.Key == "vcs.revision":
			revision = s.Value
		case s.Key == "vcs.modified" && s.Value == "true":
			dirty = "-dirty"
		}
	}
	if revision == "" {
		revision, _ = module.PseudoVersionRev(info.Main.Version) // empty for a tag
	}
	return cmp.Or(revision, "unknown") + dirty
}

func moduleVersion(path string) string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, m := range info.Deps {
			if m.Path == path {
				return m.Version
			}
		}
	}
	return "unknown"
}
