package main

import (
	"cmp"
	"os"
	"slices"
	"testing"
	"testing/fstest"
)

func TestOnlyLinksOutOfThePackageBecomeText(t *testing.T) {
	packaged := map[string]bool{"docs/b.md": true, "deploy": true}
	for text, want := range map[string]string{
		"[b](b.md#top), [files](../deploy/)":     "",
		"[up](#top), [Go](https://go.dev/)":      "",
		"`f[T](x)`\n```go\ng[T](y)\n```":         "",
		"[the\nformat](../kv/FORMAT.md#keys).":   "the\nformat (`kv/FORMAT.md` in the source).",
		"`a` and [`kv/client`](../kv/client) do": "`a` and `kv/client` (in the source) do",
	} {
		if got := unlink("docs/a.md", text, packaged); got != cmp.Or(want, text) {
			t.Errorf("%q became %q", text, got)
		}
	}
}

func TestDocumentsAreFoundWithoutGit(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.CopyFS(".", fstest.MapFS{"LICENSE": {}, "docs/run/a.md": {}, "kv/doc.go": {}}); err != nil {
		t.Fatal(err)
	}

	names, err := sourceFiles([]string{"LICENSE", "docs"})
	if err != nil || !slices.Equal(names, []string{"LICENSE", "docs/run/a.md"}) {
		t.Errorf("found %q, %v", names, err)
	}
}

func TestPicturesArePackaged(t *testing.T) {
	t.Chdir("../..")
	files, err := builder{work: t.TempDir()}.manual()
	if err != nil {
		t.Fatal(err)
	}

	for _, picture := range []string{"docs/console.png", "docs/images/cluster.svg"} {
		if !slices.ContainsFunc(files, func(f file) bool { return f.archived == picture }) {
			t.Errorf("%s is not packaged", picture)
		}
	}
}
