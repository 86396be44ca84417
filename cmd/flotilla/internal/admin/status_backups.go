package admin

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/health"
)

// follows reports whether the cluster has the keys of another cluster. Its own last backup is then from
// before its load, and is empty if the backup job has started before the follower.
func (s *clusterStatus) follows() bool {
	return s.Standby != nil && s.Standby.Role != admin.RoleDemoted
}

// printBackups prints the age of the last backups, and nothing if none was reported.
func printBackups(w io.Writer, b health.Backups) {
	switch {
	case b.Whole != nil:
		fmt.Fprintf(w, "the last backup %s.\n", describeBackup(b.Whole))
	case b.Partial != nil:
		fmt.Fprintln(w, "no backup of all keys was reported.")
	}
	if b.Partial != nil {
		fmt.Fprintf(w, "the last backup of a prefix or keyspace %s.\n", describeBackup(b.Partial))
	}
}

func describeBackup(b *health.Backup) string {
	age := "is " + b.Age + " old"
	if b.Age == "" {
		age = "has a time in the future"
	}
	text := fmt.Sprintf("%s: %s, %s, %s", age, b.ID, command.Count(int(b.Keys), "key"), quantity.Size(b.Bytes).Rounded())

	switch {
	case b.Changes != nil:
		text += " at its start, and " + command.Count(int(*b.Changes), "change") + " since"
	case hasLayers(b):
		text += " at its start, and all changes since"
	}
	return text
}

// hasLayers reports whether a backup's data is newer than its full backup, whose time is in the id.
// Jobs and schedulers of earlier releases give no other sign of that.
func hasLayers(b *health.Backup) bool {
	stamp, _, _ := strings.Cut(b.ID, "-")
	began, err := time.Parse("20060102T150405.000Z", stamp)
	return err == nil && b.Time.After(began)
}

// printChecks prints the results of flotilla backup check, unless they could not be fetched.
func (s *clusterStatus) printChecks(w io.Writer) {
	if s.Checks != nil && len(s.Checks) == 0 && s.Backups.Whole != nil && !s.follows() {
		fmt.Fprintln(w, "no check of the backups has been reported yet.")
	}
	for _, c := range s.Checks {
		fmt.Fprintf(w, "the last check of %s %s at %s.\n", cmp.Or(c.Location, "the backups"), outcomeOf(c), command.WallTime(c.Time))
	}
}

func outcomeOf(c admin.BackupCheck) string {
	if c.Fault != "" {
		return "failed"
	}
	return "passed"
}
