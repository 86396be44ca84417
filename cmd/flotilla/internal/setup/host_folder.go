package setup

import (
	"path/filepath"
	"slices"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/security/authority"
)

// HostFolder is what the directory of flotilla init knows about a host that leaves.
type HostFolder struct {
	Dir        string   // the whole directory
	Serials    []string // of the host's certificates
	OnlyBackup bool     // the host has the backup job, and no other has one
}

// ReadHostFolder returns the folder of a host beside a client folder, or nil if there is none.
func ReadHostFolder(clientDir, name string) (*HostFolder, error) {
	dir := filepath.Join(clientDir, "..")
	if clientDir == "" || !authority.Dir(dir).HasHosts() {
		return nil, nil
	}
	c, err := readCluster(dir)
	if err != nil || !c.has(name, hostFile) {
		return nil, err
	}

	otherBackup := slices.ContainsFunc(c.hosts, func(h host) bool { return h.Backup && h.Name != name })
	folder := &HostFolder{Dir: dir, OnlyBackup: c.has(name, backupFile) && !otherBackup}
	for _, holder := range []string{"scheduler", "store", "gateway", backupUser} {
		if !c.has(name, holder) {
			continue
		}
		all, err := c.authority().AllCertificates(name + "/" + holder)
		if err != nil {
			return nil, command.Usage(err)
		}
		for _, certificate := range all {
			folder.Serials = append(folder.Serials, certificate.SerialNumber.Text(16))
		}
	}
	return folder, nil
}
