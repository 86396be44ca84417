package readme

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	namedCommand = regexp.MustCompile("`(?:bin/)?(flotilla(?: [a-z][a-z-]*)+)([^`]*)`")
	namedFlag    = regexp.MustCompile(`--[a-z][a-z-]+`)
	namedMetric  = regexp.MustCompile(`\b(?:flotilla|tikv)_[a-z_]+[a-z]\b`)
	namedTarget  = regexp.MustCompile("`make ([a-z][a-z0-9-]*)")
	typedTarget  = regexp.MustCompile(`(?m)^make ([a-z][a-z0-9-]*)`)
	logged       = regexp.MustCompile(`(?m)^\| "([^"]+)"`)
	checked      = regexp.MustCompile(`\[-\] ?(\w+)`)
)

func TestNamedCommandsAndFlagsExist(t *testing.T) {
	binary := needBinary(t)
	t.Parallel()
	_, pages, _ := manual(t)
	helps := make(map[string]string)
	for _, page := range pages {
		for _, m := range namedCommand.FindAllStringSubmatch(page.Text, -1) {
			command := m[1]
			if strings.HasPrefix(m[2], "=") { // the last word is the key of a setting
				command = command[:strings.LastIndex(command, " ")]
			}
			if helps[command] == "" {
				out, err := exec.Command(binary, append(strings.Fields(command)[1:], "--help")...).CombinedOutput()
				if err != nil || !strings.Contains(string(out), "  "+command) {
					t.Errorf("%s: there is no command %s: %v", page.Path, m[0], err)
				}
				helps[command] = string(out)
			}
			for _, flag := range namedFlag.FindAllString(m[2], -1) {
				if !strings.Contains(helps[command], flag+" ") && !strings.Contains(helps[command], flag+"[=") {
					t.Errorf("%s: %s has no flag %s", page.Path, command, flag)
				}
			}
		}
	}
}

// A generated page comes from the code, so what it lists exists.
func TestNamedMetricsAndMessagesExist(t *testing.T) {
	root, pages, _ := manual(t)
	sources := readSources(t, root)
	for _, page := range pages {
		if page.Generated() {
			sources += page.Text
		}
	}
	for _, page := range pages {
		if page.Generated() {
			continue
		}
		for _, name := range namedMetric.FindAllString(page.Text, -1) {
			if !strings.Contains(sources, name) && !strings.Contains(sources, `"`+strings.TrimPrefix(name, "flotilla_scheduler_")+`"`) {
				t.Errorf("%s: there is no metric %s", page.Path, name)
			}
		}
		for _, m := range logged.FindAllStringSubmatch(page.Text, -1) {
			if !strings.Contains(sources, m[1]) {
				t.Errorf("%s: no code has the message %q", page.Path, m[1])
			}
		}
		for _, m := range checked.FindAllStringSubmatch(page.Text, -1) {
			if !strings.Contains(sources, `Name: "`+m[1]+`"`) {
				t.Errorf("%s: /readyz has no check %s", page.Path, m[1])
			}
		}
	}
}

func TestNamedMakeTargetsExist(t *testing.T) {
	root, pages, recipes := manual(t)
	rules := readFiles(t, root, func(name string) bool { return name == "Makefile" || filepath.Ext(name) == ".mk" })
	require := func(place string, named [][]string) {
		for _, m := range named {
			if !regexp.MustCompile(`(?m)^(?:[a-z0-9-]+ )*` + m[1] + `(?: [a-z0-9-]+)*:`).MatchString(rules) {
				t.Errorf("%s: make has no target %s", place, m[1])
			}
		}
	}
	for _, page := range pages {
		require(page.Path, namedTarget.FindAllStringSubmatch(page.Text, -1))
	}
	for _, r := range recipes {
		for _, s := range r.steps {
			require(s.place, typedTarget.FindAllStringSubmatch(s.text, -1))
		}
	}
}

// readSources returns all Go files of the project but those here.
func readSources(t *testing.T, root string) string {
	t.Helper()
	return readFiles(t, root, func(name string) bool { return filepath.Ext(name) == ".go" })
}

func readFiles(t *testing.T, root string, wanted func(name string) bool) string {
	t.Helper()
	var all strings.Builder
	check(t, filepath.WalkDir(root, func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && (d.Name() == ".git" || d.Name() == "readme" || d.Name() == "node_modules") {
			return filepath.SkipDir
		}
		if err != nil || !wanted(d.Name()) {
			return err
		}
		text, err := os.ReadFile(name)
		all.Write(text)
		return err
	}))
	return all.String()
}
