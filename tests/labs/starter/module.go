package main

import (
	"bytes"
	"embed"
	"errors"
	"fmt"
	"go/format"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/mod/modfile"
)

const (
	product = "github.com/flotillakv/flotilla"
	module  = "course" // the student's

	labs   = "tests/labs/"
	texts  = "docs/labs/"
	copied = "flotilla/" // where the student's module keeps the product

	timelinePage    = labs + "judge/timeline/page.html"
	timelinePicture = texts + "timeline.png"
)

//go:embed templates
var templates embed.FS

// templateNames holds each template's path in the student's module.
var templateNames = map[string]string{
	"readme.txt":    "README.md",
	"makefile.txt":  "Makefile",
	"gitignore.txt": ".gitignore",
	"classroom.yml": ".github/workflows/classroom.yml",
}

// files holds the content of a module by path.
type files map[string][]byte

// generate writes a student's module to dir. It writes nothing unless all files could be derived.
func generate(source, dir, solution string) error {
	if entries, err := os.ReadDir(dir); len(entries) > 0 {
		return fmt.Errorf("%s is not empty: choose a new directory, so that no work is overwritten", dir)
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("choose another directory: %w", err)
	}
	if _, err := os.Stat(filepath.Join(source, labs)); err != nil {
		return fmt.Errorf("%s is not the root of Flotilla's source: %w", source, err)
	}
	in, err := read(os.DirFS(source))
	if err != nil {
		return err
	}
	out, err := derive(in, solution)
	if err != nil {
		return err
	}
	for name, data := range out {
		name = filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(name, data, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// top lists what belongs to the product at the root of its source. Anything else there, such as a
// class's work, stays out of the module.
var top = strings.Fields(`CHANGELOG.md CONTRIBUTING.md LICENSE README.md SECURITY.md go.mod go.sum backup cmd console deploy docs embedded engine env etcd examples
	gateway internal kv logging network proto quantity raft raftstore scheduler security snap testcluster tests`)

// read returns the code and the pages of the source's main module, with Unix line ends.
func read(source fs.FS) (files, error) {
	in := files{}
	return in, fs.WalkDir(source, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		foreign := d.Name()[0] == '.' || d.Name() == name && !slices.Contains(top, name)
		if d.IsDir() {
			if _, err := fs.Stat(source, name+"/go.mod"); err == nil || foreign || d.Name() == "testdata" || d.Name() == "node_modules" {
				return fs.SkipDir
			}
			return nil
		}
		if foreign || !isNeeded(name) {
			return nil
		}

		in[name], err = fs.ReadFile(source, name)
		if path.Ext(name) != ".png" {
			in[name] = []byte(strings.ReplaceAll(strings.TrimPrefix(string(in[name]), "\ufeff"), "\r\n", "\n"))
		}
		return err
	})
}

// isNeeded reports whether a file is code, is a page or a picture, or is embedded by the code.
func isNeeded(name string) bool {
	return slices.Contains(neededExtensions, path.Ext(name)) || slices.Contains(neededPaths, name) ||
		slices.Contains(neededPaths, path.Dir(name))
}

var (
	neededExtensions = []string{".go", ".md", ".mod", ".sum", ".mk", ".png", ".svg"}

	// neededPaths has files, and directories whose files are all needed.
	neededPaths = []string{
		"LICENSE",
		"cmd/flotilla/internal/manual/dist",
		"cmd/flotilla/internal/manual/layout.html",
		"cmd/flotilla/internal/setup/templates",
		"gateway/internal/httpapi/openapi.yaml",
		"internal/release/releases.txt",
		"scheduler/internal/console/dist",
		timelinePage,
	}
)

// derive returns the student's files.
func derive(in files, solution string) (out files, err error) {
	solved, err := solvedParts(solution)
	if err != nil {
		return nil, err
	}

	out = files{"go.sum": in["go.sum"], "LICENSE": in["LICENSE"]}
	if out["go.mod"], err = moduleFile(in["go.mod"]); err != nil {
		return nil, err
	}
	for template, name := range templateNames {
		if out[name], err = templates.ReadFile("templates/" + template); err != nil {
			return nil, err
		}
	}
	if len(solved) > 0 {
		out["Makefile"] = bytes.Replace(out["Makefile"], []byte("SOLVED ?="), []byte("SOLVED ?= "+strings.Join(solved, ",")), 1)
	}

	for _, name := range slices.Sorted(maps.Keys(in)) {
		data, test := in[name], strings.HasSuffix(name, "_test.go")
		part, below, _ := strings.Cut(strings.TrimPrefix(name, labs), "/")
		switch {
		case name == timelinePicture:
			out[name] = data
		case strings.HasPrefix(name, texts):
			if name != texts+"instructors.md" {
				out[name] = in.linkOwnFiles(relink(data))
			}
		case !strings.HasPrefix(name, labs):
			if !test {
				out[copied+name] = data
			}
		case part == "labs.mk" || name == timelinePage || part == "hints" && path.Ext(name) == ".md":
			out[path.Join(part, below)] = data
		case (part == "judge" || part == "grade" || part == "hint" || part == "suites") && !test:
			out[part+"/"+below], err = rehome(data)
		case part == "solutions" && (test || !strings.HasPrefix(below, "lab")), part == in.solutionOf(below, solution):
			out[below], err = rehome(directive.ReplaceAll(data, nil))
		case part == "solutions" && !fillsAll(solution):
			var code solvedCode
			if code, err = in.solvedCodeIn(path.Dir(name), solved); err != nil {
				return nil, err
			}
			if data, err = withGaps(name, data, code); data != nil {
				out[below], err = rehome(data)
			}
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	return out, nil
}

// solutionOf returns the directory that supplies a lab's file. The reference of lab 9 has only the
// files in which it differs from the plain solution.
func (in files) solutionOf(file, chosen string) string {
	if chosen == "reference" && path.Dir(file) == "lab9" && in[labs+"reference/"+file] == nil {
		return "solutions"
	}
	return chosen
}

// moduleFile returns the product's go.mod, renamed, and with the product as one more requirement.
func moduleFile(data []byte) ([]byte, error) {
	f, err := modfile.Parse("go.mod", data, nil)
	if err != nil {
		return nil, err
	}
	err = errors.Join(f.AddModuleStmt(module), f.AddRequire(product, "v0.0.0"), f.AddReplace(product, "", "./"+path.Clean(copied), ""))
	f.SetRequireSeparateIndirect(f.Require)
	f.Cleanup()
	return modfile.Format(f.Syntax), err
}

var courseImport = regexp.MustCompile(`"` + regexp.QuoteMeta(product+"/"+labs) + `(solutions/|reference/)?`)

// rehome makes a Go file import the course from the student's module.
func rehome(code []byte) ([]byte, error) {
	return format.Source(courseImport.ReplaceAll(code, []byte(`"`+module+"/")))
}

var link = regexp.MustCompile(`\]\(\.\./[^)]*`)

// relink points the links of a text to where the student's module has their targets.
func relink(text []byte) []byte {
	return link.ReplaceAllFunc(text, func(m []byte) []byte {
		target := path.Join(texts, string(m[len("]("):]))
		if below, ok := strings.CutPrefix(target, labs); ok {
			return []byte("](../../" + below)
		}
		return []byte("](../../" + copied + target)
	})
}

var labFile = regexp.MustCompile("`(lab\\d/\\w+\\.go)`")

// linkOwnFiles turns the names of a student's files into links. The texts in the source have only
// the names, because a link would open the solution there.
func (in files) linkOwnFiles(text []byte) []byte {
	return labFile.ReplaceAllFunc(text, func(code []byte) []byte {
		name := string(bytes.Trim(code, "`"))
		if in[labs+"solutions/"+name] == nil {
			return code
		}
		return fmt.Appendf(nil, "[%s](../../%s)", code, name)
	})
}
