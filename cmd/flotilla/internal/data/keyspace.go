package data

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/otherhalf"
	"github.com/flotillakv/flotilla/proto/kind"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// kindOfKeys sets f.keyspace, and returns the kind of the keyspace or the cluster. A keyspace that
// has both kinds of keys counts as undecided, and may cause a warning.
func (f *kvFlags) kindOfKeys(ctx context.Context, s *scheduler.Client, c *client.Client) (is kind.Kind, err error) {
	if f.keyspace, err = c.Keyspace(ctx); err != nil {
		return kind.Undecided, err
	}
	if f.keyspace.V2 {
		f.halves.warn(ctx, c, f.transactional())
		return cmp.Or(f.keyspace.Kind, kind.Undecided), nil
	}

	if is, _, err = command.KindOf(ctx, s); errors.As(err, new(*scheduler.NotBootstrapped)) {
		return kind.Undecided, nil
	}
	return is, err
}

// halfWarning warns of a command that uses the empty half of a keyspace whose other half has keys.
type halfWarning struct {
	con            *command.Console
	checked, given bool
}

// warn checks the half that txn selects. Only its first call has an effect.
func (w *halfWarning) warn(ctx context.Context, c *client.Client, txn bool) {
	k, err := c.Keyspace(ctx)
	if err != nil || w.checked || !otherhalf.Exists(k) { // the command itself reports errors
		return
	}

	w.checked, w.given = true, otherhalf.HasAllKeys(ctx, c, txn)
	switch {
	case w.given && txn:
		w.con.Notef("keyspace %s has only raw keys, which this command does not see; "+
			"flotilla kv without --txn and --at selects them", k.Name)
	case w.given:
		w.con.Notef("keyspace %s has only transactional keys, which this command does not see; --txn selects them", k.Name)
	}
}

// parseKeys is like command.ParseKeys, but accepts the empty key of a keyspace in a notation, such as
// "text:". An empty argument remains an error, because it may be a script's unset variable.
func (f *kvFlags) parseKeys(args ...string) ([][]byte, error) {
	if f.Keyspace != "" && !slices.Contains(args, "") {
		return command.ParseAll(args)
	}
	return command.ParseKeys(args...)
}

// noteHiddenKeyspaces tells the user if a command without --keyspace leaves out V2 keyspaces.
func (f *kvFlags) noteHiddenKeyspaces(ctx context.Context, con *command.Console, s *scheduler.Client, what string) {
	if f.Keyspace != "" {
		return
	}
	switch catalog, err := s.Catalog(ctx); {
	case err != nil:
		con.Notef("%s leaves out the keyspaces of API V2, if there are any: %v", what, err)
	case catalog.Reservation == keyspace.Reserved:
		con.Notef("%s leaves out the keyspaces of API V2; select one with --keyspace", what)
	}
}

// noteTransactionalKeys tells the user if a raw command leaves out the other keys of a V2 keyspace.
func (f *kvFlags) noteTransactionalKeys(ctx context.Context, con *command.Console, c *client.Client, from, to []byte) {
	if !otherhalf.Exists(f.keyspace) || f.transactional() || f.halves.given {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, f.Timeout/4) // the rest is for the command itself
	defer cancel()
	for _, err := range c.Internal().Peek(ctx, client.Scan{From: from, To: to, Limit: 1, KeyOnly: true}) {
		if err == nil {
			con.Notef("this command leaves out the transactional keys of the keyspace; --txn selects them")
		}
	}
}
