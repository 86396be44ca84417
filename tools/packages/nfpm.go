package main

import (
	"io"
	"path"
	"strings"

	"github.com/goreleaser/nfpm/v2"
	_ "github.com/goreleaser/nfpm/v2/deb" // registers the format
	"github.com/goreleaser/nfpm/v2/files"
	_ "github.com/goreleaser/nfpm/v2/rpm" // registers the format
)

// writePackage writes a package in the format "deb" or "rpm".
func (b builder) writePackage(format string, p platform, list []file) error {
	packager, err := nfpm.Get(format)
	if err != nil {
		return err
	}
	info := nfpm.WithDefaults(&nfpm.Info{
		Name:          "flotilla",
		Arch:          p.arch,
		Version:       b.version,
		VersionSchema: "none",
		Release:       "1",
		Section:       "database",
		Priority:      "optional",
		Maintainer:    "The Flotilla maintainers",
		License:       "Apache-2.0",
		Description: "Replicated, transactional key-value store\n" +
			"Flotilla speaks the protocols of etcd and TiKV. This package has its command,\n" +
			"and services for the scheduler, the store, the gateway and backups.",
		MTime:           b.time,
		DisableGlobbing: true,
		Overridables: nfpm.Overridables{
			Depends:  map[string][]string{"deb": {"passwd"}, "rpm": {"/bin/sh", "/usr/sbin/useradd", "coreutils"}}[format],
			Contents: installedFiles(format, list),
			Scripts: nfpm.Scripts{
				PostInstall: "tools/packages/scripts/postinstall.sh",
				PreRemove:   "tools/packages/scripts/preremove.sh",
				PostRemove:  "tools/packages/scripts/postremove.sh",
			},
			RPM: nfpm.RPM{BuildHost: "localhost"},
		},
	})
	return create(packager.ConventionalFileName(info), func(w io.Writer) error { return packager.Package(info, w) })
}

// installedFiles places the files by the conventions of the format.
func installedFiles(format string, list []file) files.Contents {
	var contents files.Contents
	owned := map[string]bool{}
	for _, f := range list {
		dir, name, kind := f.installed, path.Base(f.archived), files.TypeFile
		switch {
		case dir == "":
			continue
		case dir == configDir, dir == needrestartDir:
			kind = files.TypeConfigNoReplace
		case format == "deb" && dir == zshDir:
			dir = "/usr/share/zsh/vendor-completions"
		case format == "deb" && name == "LICENSE":
			// Debian looks for this name, and the pages link to the other.
			contents = append(contents, &files.Content{
				Source: f.source, Destination: path.Join(dir, "copyright"), FileInfo: &files.ContentFileInfo{Mode: f.mode()},
			})
		}

		// rpm removes only the directories that a package lists.
		for own := dir; strings.Contains(own, "/flotilla") && !owned[own]; own = path.Dir(own) {
			owned[own] = true
			contents = append(contents, &files.Content{Destination: own, Type: files.TypeDir})
		}
		contents = append(contents, &files.Content{
			Source: f.source, Destination: path.Join(dir, name), Type: kind, FileInfo: &files.ContentFileInfo{Mode: f.mode()},
		})
	}
	return contents
}
