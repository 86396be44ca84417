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

// layerOf finds the most exact row for a package.
func layerOf(layers []layer, name string) (row layer, ok bool) {
	for _, l := range layers {
		if matches(l.pkg, name) && (!ok || len(l.pkg) > len(row.pkg)) {
			row, ok = l, true
		}
	}
	return row, ok
}

// checkLayers compares the imports of our packages with the table.
func checkLayers(layers []layer, packages []listed) (findings []string) {
	for _, p := range packages {
		name, ok := ours(p.ImportPath)
		if !ok {
			continue
		}
		row, ok := layerOf(layers, name)
		if !ok {
			findings = append(findings, fmt.Sprintf("%s has no row in the layering table (tests/layout/rules.go)", name))
			continue
		}
		for _, imported := range p.Imports {
			if to, ok := ours(imported); ok && !matchesAny(row.may, to) {
				findings = append(findings, fmt.Sprintf("%s imports %s; it may import only %v", name, to, row.may))
			}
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

// checkPermits finds rows without a package, and permitted imports that no package of the row makes.
func checkPermits(layers []layer, packages []listed) (findings []string) {
	imports := map[string][]string{} // by row
	for _, p := range packages {
		name, _ := ours(p.ImportPath)
		row, _ := layerOf(layers, name)
		imports[row.pkg] = append(imports[row.pkg], p.Imports...)
	}
	for _, row := range layers {
		made, exists := imports[row.pkg]
		if !exists {
			findings = append(findings, fmt.Sprintf("%s has a row but no package; remove the row", row.pkg))
			continue
		}
		for _, may := range row.may {
			if !slices.ContainsFunc(made, func(path string) bool { return matches(module+"/"+may, path) }) {
				findings = append(findings, fmt.Sprintf("%s does not import %s; remove the permit", row.pkg, may))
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
