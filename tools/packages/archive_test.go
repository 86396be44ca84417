package main

import (
	"archive/zip"
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// The tests of the built packages see a zip file only if they build for Windows.
func TestZipDependsOnlyOnTheContents(t *testing.T) {
	b := builder{release: release{time: time.Date(2026, 1, 2, 3, 4, 6, 0, time.UTC)}}
	source := filepath.Join(t.TempDir(), "built")
	if err := os.WriteFile(source, []byte("binary"), 0o600); err != nil {
		t.Fatal(err)
	}
	var written bytes.Buffer
	if err := b.writeZip(&written, "top", []file{{source, "flotilla.exe", binDir}}); err != nil {
		t.Fatal(err)
	}
	archive, err := zip.NewReader(bytes.NewReader(written.Bytes()), int64(written.Len()))
	if err != nil {
		t.Fatal(err)
	}
	if data, err := fs.ReadFile(archive, "top/flotilla.exe"); string(data) != "binary" {
		t.Fatalf("read %q: %v", data, err)
	}
	if f := archive.File[0]; f.Mode() != 0o755 || !f.Modified.Equal(b.time) {
		t.Errorf("the file has the mode %v and the time %v", f.Mode(), f.Modified)
	}
}
