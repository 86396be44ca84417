package layout

import (
	"flag"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

var platforms = flag.String("platforms", "", "GOOS/GOARCH pairs, separated by spaces, for which to type-check the binary")

// TestPlatformsTypeCheck finds our code that does not compile elsewhere, in a tenth of the time
// of a build. Of dependencies it reads only the declarations; make cross builds them too.
func TestPlatformsTypeCheck(t *testing.T) {
	if *platforms == "" {
		t.Skip("needs -platforms; make cross-check sets it")
	}
	repository, err := filepath.Abs(root)
	if err != nil {
		t.Fatal(err)
	}
	parse := func(files *token.FileSet, name string, text []byte) (*ast.File, error) {
		file, err := parser.ParseFile(files, name, text, parser.SkipObjectResolution)
		if err == nil && !strings.HasPrefix(name, repository+string(filepath.Separator)) {
			for _, d := range file.Decls {
				if f, ok := d.(*ast.FuncDecl); ok {
					f.Body = nil
				}
			}
		}
		return file, err
	}
	for platform := range strings.FieldsSeq(*platforms) {
		system, processor, _ := strings.Cut(platform, "/")
		binary, err := packages.Load(&packages.Config{
			Mode: packages.NeedName | packages.NeedImports | packages.NeedDeps | packages.NeedTypes | packages.NeedSyntax,
			Dir:  repository, ParseFile: parse, Env: append(os.Environ(), "CGO_ENABLED=0", "GOOS="+system, "GOARCH="+processor),
		}, "./cmd/flotilla")
		if err != nil {
			t.Fatalf("%s: %v", platform, err)
		}
		for p := range packages.Postorder(binary) {
			if _, ok := ours(p.PkgPath); ok && len(p.Errors) > 0 {
				t.Errorf("%s: %v", platform, p.Errors)
			}
		}
	}
}
