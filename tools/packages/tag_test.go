package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func TestTagMustMatchTheListTheChartAndTheCheckout(t *testing.T) {
	const (
		list  = "# A comment.\n0.4.0 154d231\n0.5.0\n"
		chart = "dependencies:\n  - name: other\n    version: 9.9.9\nversion: 0.5.0\nappVersion: \"0.5.0\"\n"
	)
	for name, c := range map[string]struct{ tag, chart, packageVersion, wantError string }{
		"all agree":       {"v0.5.0", chart, "0.5.0", ""},
		"earlier release": {"v0.4.0", chart, "0.5.0", "needs the tag v0.5.0"},
		"unlisted number": {"v0.6.0", chart, "0.6.0", "needs the tag v0.5.0"},
		"candidate":       {"v0.5.0-rc.1", chart, "0.5.0", "needs the tag v0.5.0"},
		"no prefix":       {"0.5.0", chart, "0.5.0", "needs the tag v0.5.0"},
		"old chart":       {"v0.5.0", "version: 0.4.0\nappVersion: 0.5.0\n", "0.5.0", `the version "0.4.0"`},
		"old image":       {"v0.5.0", "version: 0.5.0\nappVersion: '0.4.0'\n", "0.5.0", `the appVersion "0.4.0"`},
		"no appVersion":   {"v0.5.0", "version: 0.5.0\n", "0.5.0", `the appVersion ""`},
		"another commit":  {"v0.5.0", chart, "0.5.0+git20260102020400.fffffff", "check out the tag v0.5.0"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			source := fstest.MapFS{releaseList: {Data: []byte(list)}, chartFile: {Data: []byte(c.chart)}}
			if err := os.CopyFS(".", source); err != nil {
				t.Fatal(err)
			}

			err := checkTag(c.tag, c.packageVersion)
			switch {
			case c.wantError == "" && err != nil:
				t.Errorf("the tag is rejected: %v", err)
			case c.wantError != "" && (err == nil || !strings.Contains(err.Error(), c.wantError)):
				t.Errorf("got %v, want an error with %q", err, c.wantError)
			}
		})
	}
}
