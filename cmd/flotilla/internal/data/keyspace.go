package data

import (
	"context"
	"errors"
	"slices"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// kindOfKeys sets f.keyspace, and returns the kind of the cluster. A V2 keyspace has both kinds of
// keys, so it counts as undecided.
func (f *kvFlags) kindOfKeys(ctx context.Context, s *scheduler.Client, c *client.Client) (is kind.Kind, err error) {
	if f.keyspace, err = c.Keyspace(ctx); err != nil || f.keyspace.V2 {
		return kind.Undecided, err
	}
	if is, _, err = command.KindOf(ctx, s); errors.As(err, new(*scheduler.NotBootstrapped)) {
		return kind.Undecided, nil
	}
	return is, err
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
	if !f.keyspace.V2 || f.transactional() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, f.Timeout/4) // the rest is for the command itself
	defer cancel()
	for _, err := range c.Peek(ctx, client.Scan{From: from, To: to, Limit: 1, KeyOnly: true}) {
		if err == nil {
			con.Notef("this command leaves out the transactional keys of the keyspace; --txn selects them")
		}
	}
}
