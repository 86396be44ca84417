package main

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
)

const (
	binDir    = "/usr/bin"
	configDir = "/etc/flotilla"
	docDir    = "/usr/share/doc/flotilla"
	zshDir    = "/usr/share/zsh/site-functions"

	needrestartDir = "/etc/needrestart/conf.d"
)

// file is one packaged file.
type file struct {
	source    string
	archived  string // path in an archive
	installed string // directory in a deb or rpm; "" leaves the file out
}

func (f file) mode() fs.FileMode {
	if f.installed == binDir || path.Ext(f.archived) == ".sh" {
		return 0o755
	}
	return 0o644
}

// contents builds what is particular to a platform, and lists all its files in a fixed order.
func (b builder) contents(p platform) ([]file, error) {
	binary, err := b.compile(p)
	if err != nil {
		return nil, err
	}
	built := filepath.Dir(binary)
	if err := writeLicenses(p, filepath.Join(built, "THIRD_PARTY_LICENSES")); err != nil {
		return nil, err
	}
	type group struct{ dir, pattern, archived, installed string }
	groups := []group{
		{built, filepath.Base(binary), "", binDir},
		{built, "THIRD_PARTY_LICENSES", "", docDir},
		{b.work, "*.1.gz", "man/man1", "/usr/share/man/man1"},
		{b.work, "flotilla.bash", "completion", "/usr/share/bash-completion/completions"},
		{b.work, "_flotilla", "completion", zshDir},
		{b.work, "flotilla.fish", "completion", "/usr/share/fish/vendor_completions.d"},
		{b.work, "flotilla.ps1", "completion", ""},
	}
	if p.os == "linux" {
		groups = append(groups,
			group{"deploy/config", "*.toml", "config", configDir},
			group{"deploy/needrestart", "*.conf", "needrestart", needrestartDir},
			group{"deploy/systemd", "flotilla-*", "systemd", "/usr/lib/systemd/system"})
	}

	files, err := b.manual()
	if err != nil {
		return nil, err
	}
	for _, g := range groups {
		sources, err := glob(g.dir, g.pattern)
		if err != nil {
			return nil, err
		}
		for _, source := range sources {
			files = append(files, file{source, path.Join(g.archived, filepath.Base(source)), g.installed})
		}
	}
	return files, nil
}

// glob returns the paths of the matching files in dir. There must be at least one.
func glob(dir, pattern string) ([]string, error) {
	names, err := fs.Glob(os.DirFS(dir), pattern)
	if err == nil && len(names) == 0 {
		err = fmt.Errorf("%s has no file %s", dir, pattern)
	}
	for i, name := range names {
		names[i] = filepath.Join(dir, name)
	}
	return names, err
}
