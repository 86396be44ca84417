package layout

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
)

const module = "github.com/flotillakv/flotilla"

// listed is what `go list -json` tells of a package, as far as we care.
type listed struct {
	ImportPath string
	Dir        string
	GoFiles    []string
	Imports    []string
	Standard   bool
	Error      *struct{ Err string }
}

// listPackages asks the go command for all packages of the module in dir.
func listPackages(dir string) ([]listed, error) {
	cmd := exec.Command("go", "list", "-e", "-json=ImportPath,Dir,GoFiles,Imports,Standard,Error", "./...")
	cmd.Dir = dir
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w: %s", err, stderr.String())
	}
	var all []listed
	for dec := json.NewDecoder(bytes.NewReader(out)); ; {
		var p listed
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			return all, nil
		} else if err != nil {
			return nil, fmt.Errorf("go list: %w", err)
		}
		all = append(all, p)
	}
}

// matches reports whether path is named by pattern: itself, or below "x/...".
func matches(pattern, path string) bool {
	if pattern == "..." {
		return true
	}
	root, below := strings.CutSuffix(pattern, "/...")
	return path == root || below && strings.HasPrefix(path, root+"/")
}

func matchesAny(patterns []string, path string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool { return matches(p, path) })
}

// ours turns an import path into a name relative to the module.
func ours(importPath string) (name string, ok bool) {
	if importPath == module {
		return ".", true
	}
	return strings.CutPrefix(importPath, module+"/")
}

// A set of our packages is written as patterns that spaces separate. They are relative to the
// module. "x/..." is x and all below it, and a minus sign excludes what a pattern matches.
type set string

func (s set) contains(name string) bool {
	included := false
	for field := range strings.FieldsSeq(string(s)) {
		pattern, excludes := strings.CutPrefix(field, "-")
		if !matches(pattern, name) {
			continue
		}
		if excludes {
			return false
		}
		included = true
	}
	return included
}

// checkLayers finds the imports that are prohibited.
func checkLayers(rules []prohibition, packages []listed) (findings []string) {
	for _, p := range packages {
		from, _ := ours(p.ImportPath)
		for _, imported := range p.Imports {
			to, ok := ours(imported)
			if !ok {
				continue
			}
			i := slices.IndexFunc(rules, func(r prohibition) bool { return r.from.contains(from) && r.to.contains(to) })
			if i >= 0 {
				findings = append(findings, fmt.Sprintf("%s must not import %s: %s", from, to, rules[i].reason))
			}
		}
	}
	return findings
}

// checkPatterns finds patterns that match no package. After a package has moved, such a pattern
// would silently check nothing.
func checkPatterns(s set, packages []listed) (findings []string) {
	for field := range strings.FieldsSeq(string(s)) {
		pattern := module + "/" + strings.TrimPrefix(field, "-")
		if !slices.ContainsFunc(packages, func(p listed) bool { return matches(pattern, p.ImportPath) }) {
			findings = append(findings, fmt.Sprintf("%s matches no package; correct or remove it", field))
		}
	}
	return findings
}

// checkFences finds outside packages that are imported where they must not be.
func checkFences(fences []fence, packages []listed) (findings []string) {
	for _, p := range packages {
		name, ok := ours(p.ImportPath)
		if !ok {
			continue
		}
		for _, imported := range p.Imports {
			for _, f := range fences {
				if f.covers(imported) && !matchesAny(f.inside, name) {
					findings = append(findings, fmt.Sprintf("%s imports %s, which belongs to %v", name, imported, f.inside))
				}
			}
		}
	}
	return findings
}

// checkFencePermits finds packages that may import a fenced package and do not.
func checkFencePermits(fences []fence, packages []listed) (findings []string) {
	for _, f := range fences {
		for _, inside := range f.inside {
			uses := func(p listed) bool {
				return matches(module+"/"+inside, p.ImportPath) && slices.ContainsFunc(p.Imports, f.covers)
			}
			if !slices.ContainsFunc(packages, uses) {
				findings = append(findings, fmt.Sprintf("%s does not import %s; remove it from the fence", inside, f.outside))
			}
		}
	}
	return findings
}

func (f fence) covers(path string) bool {
	return matches(f.outside, path) && !matchesAny(f.except, path)
}
