//go:build linux

package standby

import (
	"context"
	"fmt"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
)

// The reasons for which a site rejects applications.
const (
	isStandby = "is a standby"
	isDemoted = "is demoted"
	isRevoked = "revoked"
)

// requireRejected repeats an attempt until it fails for a reason. A server that has just started may first
// cause other errors, but the attempt must never succeed.
func (s *site) requireRejected(what, reason string, attempt step) {
	s.t.Helper()
	wait.NoError(s.t, fmt.Sprintf("%s rejects %s with %q", s.name, what, reason), func() error {
		ctx, cancel := context.WithTimeout(s.t.Context(), stepTimeout)
		defer cancel()

		err := attempt(ctx)
		require.Error(s.t, err, "%s has admitted %s", s.name, what)
		if !strings.Contains(err.Error(), reason) {
			return err
		}
		return nil
	})
}

// requireShutOut checks that a user can neither read nor write the bank's keyspace.
func (s *site) requireShutOut(user, reason string) {
	s.t.Helper()
	connected := func(use func(context.Context, client.TxnKeys) error) step {
		return func(ctx context.Context) error {
			c, err := client.DialDir(ctx, s.Path(user), client.Options{Keyspace: bankApp})
			if err != nil {
				return err
			}
			defer c.Close()
			return use(ctx, c.Txn())
		}
	}

	s.requireRejected("a read of "+user, reason, connected(func(ctx context.Context, keys client.TxnKeys) error {
		_, _, err := keys.Get(ctx, accountKey(0))
		return err
	}))
	s.requireRejected("a write of "+user, reason, connected(func(ctx context.Context, keys client.TxnKeys) error {
		_, err := keys.Put(ctx, []byte("too-early"), []byte("written"))
		return err
	}))
}

// requireClosed checks that stores and gateways reject the applications.
func (s *site) requireClosed(reason string) {
	s.t.Helper()
	s.requireShutOut(bankApp, reason)

	c := s.dialEtcd()
	defer func() { _ = c.Close() }() // no call is in progress
	s.requireRejected("a read of etcd's API", reason, func(ctx context.Context) error {
		_, err := c.Get(ctx, "/writer/000001")
		return err
	})
	s.requireRejected("a write of etcd's API", reason, func(ctx context.Context) error {
		_, err := c.Put(ctx, "/too-early", "written")
		return err
	})
}
