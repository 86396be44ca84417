package main

import (
	"fmt"
	"go/ast"
	"path"
	"slices"
	"strings"
)

// parts lists the parts of the course. It repeats package suites, because importing that package
// would make this command compile the product.
var parts = strings.Fields("0 1 2a 2b 2c 2d 2e 3a 3b 3c 4 5 6 6b 7 8 9a 9b 9c 9d 9e")

// buildsOn names the part whose solution another part's solution continues. The two share fields and
// helpers, so the later solution would not fit a student's own code for the earlier part.
var buildsOn = map[string]string{
	"2b": "2a", "2c": "2b", "2d": "2c", "2e": "2d", "3b": "2d",
	"6b": "6",
	"9b": "9a", "9c": "9b", "9d": "9c", "9e": "9d",
}

// solvedParts returns the parts that a value of SOLUTION lists, in the order of the course. The
// values that fill all gaps list none.
func solvedParts(solution string) ([]string, error) {
	if solution == "" || fillsAll(solution) {
		return nil, nil
	}

	var listed, needed []string
	for part := range strings.SplitSeq(solution, ",") {
		part = strings.TrimPrefix(strings.ToLower(strings.TrimSpace(part)), "lab")
		if !slices.Contains(parts, part) {
			return nil, fmt.Errorf("the solution %q is unknown: choose reference or solutions, or list parts with commas, as in SOLUTION=9a,9b; the parts are %s",
				solution, strings.Join(parts, " "))
		}
		listed = append(listed, part)
		for ; part != ""; part = buildsOn[part] {
			needed = append(needed, part)
		}
	}

	needed = slices.Compact(slices.Sorted(slices.Values(needed)))
	for _, part := range listed {
		if earlier := buildsOn[part]; earlier != "" && !slices.Contains(listed, earlier) {
			return nil, fmt.Errorf("the solution of %s builds on the solution of %s: use SOLUTION=%s", part, earlier, strings.Join(needed, ","))
		}
	}
	return needed, nil
}

func fillsAll(solution string) bool { return solution == "reference" || solution == "solutions" }

// solvedCode says which declarations of one lab are handed out solved. The zero value has none.
type solvedCode struct {
	parts []string
	uses  map[string]bool // the names that occur in those declarations
}

// has reports whether a declaration belongs to a solved part, or is a helper that solved code uses.
func (s solvedCode) has(d declaration) bool {
	if d.verb == "" {
		return slices.ContainsFunc(d.names(), func(name string) bool { return s.uses[name] })
	}
	part, _, _ := strings.Cut(d.step, ".")
	return slices.Contains(s.parts, part)
}

// solvedCodeIn finds the code of some parts in a lab's directory.
func (in files) solvedCodeIn(dir string, parts []string) (solvedCode, error) {
	if len(parts) == 0 {
		return solvedCode{}, nil
	}

	var rest []declaration
	for name, code := range in {
		if path.Dir(name) == dir && path.Ext(name) == ".go" {
			_, declarations, err := parseSolution(name, code)
			if err != nil {
				return solvedCode{}, fmt.Errorf("%s: %w", name, err)
			}
			rest = append(rest, declarations...)
		}
	}

	// A helper may use further helpers, so each declaration that is added can add others.
	solved := solvedCode{parts: parts, uses: map[string]bool{}}
	for i := slices.IndexFunc(rest, solved.has); i >= 0; i = slices.IndexFunc(rest, solved.has) {
		ast.Inspect(rest[i].Decl, func(n ast.Node) bool {
			if id, ok := n.(*ast.Ident); ok {
				solved.uses[id.Name] = true
			}
			return true
		})
		rest = slices.Delete(rest, i, i+1)
	}
	return solved, nil
}
