package setup

import (
	"os"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/internal/atomicfile"
)

// noSuccessor is the content of replacedFile for a host whose duties nobody has taken over.
const noSuccessor = "by no host yet"

// Retire records in the directory of flotilla init that hosts have left the cluster, and updates
// the addresses in the other folders. It returns the names of the folders that it has changed. It
// ignores hosts that the directory does not have, or that have left before.
func Retire(dir string, hosts ...string) (changedFolders []string, err error) {
	c, err := readCluster(dir)
	if err != nil {
		return nil, err
	}

	leaves := func(h host) bool { return slices.Contains(hosts, h.Name) }
	before := slices.Clone(c.hosts)
	if c.hosts = slices.DeleteFunc(c.hosts, leaves); len(c.schedulers()) == 0 {
		return nil, notMet("%s would have no host with a scheduler left: is it an old copy?", dir)
	}

	for _, h := range before {
		if !leaves(h) {
			continue
		}
		if err := c.markReplaced(h.Name, noSuccessor); err != nil {
			return nil, err
		}
	}
	return c.updateAddresses()
}

func (c cluster) markReplaced(name, text string) error {
	return atomicfile.Write(c.path(name, replacedFile), []byte(text+"\n"), 0o644)
}

// awaitsSuccessor reports whether a host has been removed, and not replaced.
func (c cluster) awaitsSuccessor(name string) bool {
	text, err := os.ReadFile(c.path(name, replacedFile))
	return err == nil && strings.TrimSpace(string(text)) == noSuccessor
}
