package layout

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/tools/go/analysis"
	"golang.org/x/tools/go/analysis/checker"
	"golang.org/x/tools/go/packages"

	"github.com/flotillakv/flotilla/tests/layout/purity"
)

const root = "../.."

var packagesOnce = sync.OnceValues(func() ([]listed, error) { return listPackages(root) })

func allPackages(t *testing.T) []listed {
	t.Helper()
	all, err := packagesOnce()
	if err != nil {
		t.Fatal(err)
	}
	if len(all) < 5 {
		t.Fatalf("go list found only %d packages: the checks would check nothing", len(all))
	}
	return all
}

func reportAll(t *testing.T, findings []string) {
	t.Helper()
	for _, f := range findings {
		t.Error(f)
	}
}

func TestImportsPointDown(t *testing.T) {
	reportAll(t, checkLayers(prohibitions, allPackages(t)))
}

func TestOutsidePackagesStayInTheirRooms(t *testing.T) {
	reportAll(t, checkFences(fences, allPackages(t)))
}

func TestEveryPermitIsUsed(t *testing.T) {
	reportAll(t, checkFencePermits(fences, allPackages(t)))
}

// TestPackageSizes prints the size of every package, and fails for one that is empty.
func TestPackageSizes(t *testing.T) {
	fset := token.NewFileSet()
	sizes, declarations := map[string]size{}, map[string]int{}
	for name, file := range goFiles(t, fset) {
		pkg := filepath.Dir(name)
		declarations[pkg] += len(file.Decls)
		if !strings.HasSuffix(name, "_test.go") && !ast.IsGenerated(file) {
			sizes[pkg] = sizes[pkg].add(fset, file)
		}
	}
	for _, pkg := range slices.Sorted(maps.Keys(sizes)) {
		t.Logf("%-32s %v", pkg, sizes[pkg])
		if declarations[pkg] == 0 {
			t.Errorf("%s has neither code nor tests; create a package with its first code", pkg)
		}
	}
}

func TestEveryPatternMatchesAPackage(t *testing.T) {
	for _, p := range prohibitions {
		reportAll(t, checkPatterns(p.from+" "+p.to, allPackages(t)))
	}
	reportAll(t, checkPatterns(set(strings.Join(deterministic, " ")), allPackages(t)))
}

func TestDeterministicCore(t *testing.T) {
	var patterns []string
	for _, p := range allPackages(t) {
		if Deterministic(p.ImportPath) && len(p.GoFiles) > 0 {
			patterns = append(patterns, p.ImportPath)
		}
	}
	if len(patterns) < 5 {
		t.Fatalf("only %d deterministic packages: the check would check nothing", len(patterns))
	}

	// Dependencies come from the compiler's export data. Under go vet, each would be analyzed too.
	loaded, err := packages.Load(&packages.Config{Mode: packages.LoadSyntax, Dir: root}, patterns...)
	if err != nil {
		t.Fatal(err)
	}
	results, err := checker.Analyze([]*analysis.Analyzer{purity.New(Deterministic)}, loaded, nil)
	if err != nil {
		t.Fatal(err)
	}

	for _, result := range results.Roots {
		if result.Err != nil {
			t.Errorf("%s: %v %v", result.Package, result.Err, result.Package.Errors)
		}
		for _, d := range result.Diagnostics {
			t.Errorf("%s: %s", result.Package.Fset.Position(d.Pos), d.Message)
		}
	}
}

func TestSourceRules(t *testing.T) {
	fset := token.NewFileSet()
	files := 0
	for name, file := range goFiles(t, fset) {
		files++
		pkg := filepath.ToSlash(filepath.Dir(name))
		reportAll(t, checkMarks(fset, file))
		if pkg != "internal/testkit/wait" {
			reportAll(t, checkEventually(fset, file))
		}
		if !matchesAny(virtualTime, pkg) {
			reportAll(t, checkElapsedTime(fset, file))
		}
		if strings.HasSuffix(name, "_test.go") {
			reportAll(t, checkSleeps(fset, file))
			continue
		}
		if !matchesAny(fileAccess, pkg) {
			reportAll(t, checkFileAccess(pkg, fset, file))
		}
		if !matchesAny(unknownFieldUsers, pkg) {
			reportAll(t, checkUnknownFields(fset, file))
		}
		if !slices.Contains(sentenceReaders, filepath.ToSlash(name)) && !matchesAny([]string{"tests/..."}, pkg) {
			reportAll(t, checkSentences(fset, file))
		}
		if !matchesAny([]string{"internal/rpc/socketerr", "tests/..."}, pkg) {
			reportAll(t, checkSocketErrors(fset, file))
		}
		if !matchesAny(dialers, pkg) {
			reportAll(t, checkDials(pkg, fset, file))
		}
		if !matchesAny([]string{"cmd/...", "examples/...", "tests/..."}, pkg) {
			reportAll(t, checkStdout(pkg, fset, file))
		}
	}
	if files < 10 {
		t.Fatalf("only %d Go files found", files)
	}
}

// goFiles parses every Go file of the repository, the modules of tests/compat
// among them, and yields it with its name relative to the root.
func goFiles(t *testing.T, fset *token.FileSet) map[string]*ast.File {
	t.Helper()
	files := map[string]*ast.File{}
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && (d.Name() == ".git" || d.Name() == "testdata" || d.Name() == "bin" || d.Name() == "node_modules") {
			return filepath.SkipDir
		}
		if d.IsDir() || !strings.HasSuffix(path, ".go") {
			return nil
		}
		file, err := parser.ParseFile(fset, path, nil, parser.ParseComments)
		if err != nil {
			t.Errorf("%s: %v", path, err)
			return nil
		}
		name, err := filepath.Rel(root, path)
		files[filepath.ToSlash(name)] = file
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}
