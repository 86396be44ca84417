package admin

import (
	"fmt"
	"io"

	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/health"
)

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
	keys := "keys"
	if b.Keys == 1 {
		keys = "key"
	}
	age := "is " + b.Age + " old"
	if b.Age == "" {
		age = "has a time in the future"
	}
	return fmt.Sprintf("%s: %s, %d %s, %s", age, b.ID, b.Keys, keys, quantity.Size(b.Bytes).Rounded())
}
