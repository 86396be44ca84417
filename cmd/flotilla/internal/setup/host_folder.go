package setup

import (
	"path/filepath"
	"slices"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/security/authority"
)

// HostFolder is what the directory of flotilla init knows about a host that leaves.
type HostFolder struct {
	Dir         string   // the whole directory
	Serials     []string // of the host's certificates
	OnlyBackup  bool     // the host has the backup job, and no other has one
	OnlyStandby bool     // the same for the follower of a standby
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

	others := slices.DeleteFunc(slices.Clone(c.hosts), named(name))
	hasOnly := func(j job) bool { return c.has(name, j.file) && j.hostAmong(others) == "" }
	folder := &HostFolder{Dir: dir, OnlyBackup: hasOnly(backupJob), OnlyStandby: hasOnly(standbyJob)}
	for _, holder := range []string{"scheduler", "store", "gateway", backupUser, standbyUser} {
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
