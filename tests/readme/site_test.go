package readme

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// A site is the directory with the disks, logs and programs of one recipe's machines.
type site string

var (
	ownDirs   = []string{"/etc/flotilla", "/var/lib/flotilla", "/var/log/flotilla", "/var/backups", "/etc/systemd/system"}
	ownDir    = regexp.MustCompile(`(?:` + strings.Join(ownDirs, "|") + `)\b`)
	sharedDir = regexp.MustCompile(`\B/mnt/`)
)

// number returns the last part of an address, which is the same in the manual and in the test.
func number(machine string) string { return machine[strings.LastIndex(machine, ".")+1:] }

// disk returns the directory that a machine has in the place of its root.
func (s site) disk(machine string) string { return filepath.Join(string(s), "disk-"+number(machine)) }

// disks matches the disk of any machine.
func (s site) disks() *regexp.Regexp { return regexp.MustCompile(regexp.QuoteMeta(s.disk("")) + `\d`) }

// journal returns the file with the output of a unit.
func (s site) journal(machine, unit string) string {
	return filepath.Join(string(s), fullName(unit)+"-"+number(machine)+".log")
}

// install creates the directories that a machine has once the package is installed.
func (s site) install(machine string) error {
	for _, dir := range ownDirs {
		if err := os.MkdirAll(s.disk(machine)+dir, 0o755); err != nil {
			return err
		}
	}
	return nil
}

// localize moves the paths in a text to the disk of a machine, also from that of another.
func (s site) localize(text, machine string) string {
	localized := regexp.MustCompile(`(?:` + s.disks().String() + `)?(` + ownDir.String() + `)`)
	text = localized.ReplaceAllString(text, s.disk(machine)+"$1")
	return sharedDir.ReplaceAllString(text, string(s)+"$0")
}

// deploy returns a configuration file as it is on a machine. For a loopback host, flotilla init
// writes paths into the host's folder, which stand for the package's directories.
func (s site) deploy(text, machine string) string {
	folder := s.disks().String() + `/[\w/-]+/127\.\d+\.\d+\.\d`
	text = regexp.MustCompile(folder+`/data\b`).ReplaceAllString(text, "/var/lib/flotilla")
	text = regexp.MustCompile(folder).ReplaceAllString(text, "/etc/flotilla")
	return s.localize(text, machine)
}
