//go:build linux

package standby

import (
	"slices"
	"testing"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/tests/process"
)

// These scripts run the commands of deploy/systemd in a host's folder, with the settings of `flotilla init`.
const (
	backupService = `cd "$HOST" && . ./backup.env &&
		exec "$0" backup follow "$BACKUP_URL" --client-dir backup $BACKUP_FOLLOW_FLAGS -o=json "$@"`
	followerService = `cd "$HOST" && . ./standby.env &&
		exec "$0" standby follow "$STANDBY_URL" --wait --client-dir standby $STANDBY_FOLLOW_FLAGS -o=json`
)

// initPair writes the folders of two sites that follow each other's backups in directories.
func initPair(t *testing.T, sourceBinary, standbyBinary string) *pair {
	p := newPair(t, *firstSeed)
	p.source = initSite(t, p.dir, "east", sourceBinary, nil)
	p.standby = initSite(t, p.dir, "west", standbyBinary, nil)

	p.source.run("init", p.source.Path(), "--standby", p.standby.BackupDir())
	p.standby.run("init", p.standby.Path(), "--standby", p.source.BackupDir())
	return p
}

// shareCredentials makes the applications' credentials valid at both sites.
func (p *pair) shareCredentials() {
	p.source.run("init", p.source.Path(), "--pair", p.standby.Path())
	p.standby.run("init", p.standby.Path(), "--pair", p.source.Path())
}

// startServices starts the backup job and the follower of a site of initPair.
func (s *site) startServices(backupFlags ...string) {
	start := func(name, script string, flags ...string) *process.Role {
		return s.start(process.Command{
			Name: name, Dir: s.dir, Path: "sh", Args: append([]string{"-c", script, s.binary}, flags...),
			Env: slices.Concat(s.env, []string{"HOST=" + s.Path(s.Hosts[0])}),
		})
	}
	s.backupJob, s.follower = start("backup", backupService, backupFlags...), start("follower", followerService)
}

// startAllServices returns when the standby follows the source, and has its own client folders.
func (p *pair) startAllServices(backupFlags ...string) {
	p.source.startServices(backupFlags...)
	p.standby.startServices(backupFlags...)
	wait.Until(p.t, "the source has a chain", func() bool { return lastMoment(p.source.backupJob) != 0 })

	p.catchUp()
	p.standby.run("app", "folders")
	p.logf("%s follows %s", p.standby.name, p.source.name)
}

// reload makes the demoted site the standby of the other.
func (p *pair) reload() {
	p.t.Helper()
	p.standby.run("standby", "reload", "--yes")
	p.catchUp()
	p.logf("%s follows %s", p.standby.name, p.source.name)
}

func (p *pair) gateways() []*process.Gateway {
	return slices.Concat(p.source.Gateways, p.standby.Gateways)
}
