package backups

import (
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/undo"
)

const (
	// maxKeptKeys limits the list in the JSON. Further keys go to standard error.
	maxKeptKeys = 10_000

	dryRunText = "nothing was changed, because of --dry-run"
)

// undoJSON is the output of undo.
type undoJSON struct {
	Time        time.Time `json:"time"`
	Timestamp   uint64    `json:"timestamp,string"`
	Backup      string    `json:"backup,omitempty"`
	PreviewedAt uint64    `json:"previewed_at,string"`

	Preview undo.Summary `json:"preview"`
	Changes []changeJSON `json:"changes,omitempty"` // as many as --show allows

	Done     *undo.Result `json:"done,omitempty"` // absent after --dry-run, and if nothing differs
	KeptKeys []string     `json:"kept_keys,omitempty"`
}

type changeJSON struct {
	Action undo.Action `json:"action"`
	Key    string      `json:"key"`
}

func (u *undoCommand) selection() string {
	prefix := "prefix " + command.Printable(u.options.Prefix)
	switch {
	case u.Keyspace == "":
		return prefix
	case len(u.options.Prefix) == 0:
		return keyspaces(u.Keyspace)
	}
	return prefix + " in " + keyspaces(u.Keyspace)
}

func (u *undoCommand) addChange(a undo.Action, key []byte) {
	if uint(len(u.result.Changes)) < u.show {
		u.result.Changes = append(u.result.Changes, changeJSON{a, command.Printable(key)})
	}
}

func (u *undoCommand) addKept(key []byte) {
	if u.JSON() && len(u.result.KeptKeys) < maxKeptKeys {
		u.result.KeptKeys = append(u.result.KeptKeys, command.Printable(key))
		return
	}
	u.progress.EndStep(func() { u.linef("kept, because it changed after the preview: %s", command.Printable(key)) })
}

// linef prints a line, and keeps it out of the JSON.
func (u *undoCommand) linef(format string, args ...any) {
	if u.JSON() {
		u.con.Notef(format, args...)
	} else {
		u.con.Printf(format+"\n", args...)
	}
}

func (u *undoCommand) showPreview(j *undo.Job, s undo.Summary) {
	r := &u.result
	r.Time, r.Timestamp, r.Backup = j.At.Time().UTC(), uint64(j.At), j.Backup
	r.PreviewedAt, r.Preview = uint64(j.Previewed), s
	if u.JSON() && (u.yes || u.dryRun) {
		return
	}

	source := "the cluster's history"
	if j.Backup != "" {
		source = "backup " + j.Backup
	}
	u.linef("%s goes back to %s, from %s", u.selection(), inBothZones(r.Time), source)
	for _, c := range r.Changes {
		u.linef("  %-9s  %s", c.Action, c.Key)
	}
	if more := s.Total() - len(r.Changes); more > 0 {
		u.linef("  and %d more; raise --show to list them", more)
	}

	u.linef("%s to restore, %d to overwrite, %d to delete, %d unchanged",
		command.Count(s.Restore, "key"), s.Overwrite, s.Delete, s.Unchanged)
	u.printExpired(s.Expired)

	switch {
	case s.Total() == 0:
	case j.Etcd():
		u.linef("gateways reject the keyspace's requests until the undo has finished, and all its watches end")
	default:
		u.linef("an undo is not one transaction: clients can see a part of it")
	}
}

func (u *undoCommand) printExpired(keys int) {
	if keys > 0 {
		u.linef("left out because they have expired: %s; --no-expiry brings them back", command.Count(keys, "key"))
	}
}

func (u *undoCommand) printOutcome() {
	done := u.result.Done
	switch {
	case done == nil && u.result.Preview.Total() == 0:
		u.linef("there is nothing to undo")
	case done == nil && u.options.Abandon:
		u.linef(dryRunText)
	case done == nil:
		u.linef(dryRunText+"; to make only these changes, use --at %d --previewed-at %d", u.result.Timestamp, u.result.PreviewedAt)
	default:
		u.linef("restored %s, overwrote %d, deleted %d, and kept %d that changed after the preview",
			command.Count(done.Restore, "key"), done.Overwrite, done.Delete, done.Kept)
		u.printExpired(done.Expired)
		if done.Revision != 0 {
			u.linef("the history of keyspace %s starts again at revision %d", u.Keyspace, done.Revision)
		}
	}
}
