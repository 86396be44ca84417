package main

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"
)

func TestEveryPackageNeedsALicense(t *testing.T) {
	dir := t.TempDir()
	err := os.CopyFS(dir, fstest.MapFS{"LICENSE": {}, "module/NOTICE": {}, "module/a/LICENSE.txt": {}, "module/b/license.go": {}})
	if err != nil {
		t.Fatal(err)
	}
	module := filepath.Join(dir, "module")
	if found, err := findLicenses(module, filepath.Join(module, "a")); len(found) != 2 {
		t.Errorf("found %v (%v), want the package's license and the module's notice", found, err)
	}
	if found, err := findLicenses(module, filepath.Join(module, "b")); err == nil {
		t.Errorf("found %v for a package without a license", found)
	}
}
