package server_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/client"
)

// newStore registers a store whose directory is noted for that kind; an empty one is that
// of a release without kinds.
func newStore(t *testing.T, c *client.Client, k kind.Kind) (*metapb.Store, error) {
	t.Helper()
	id, err := c.AllocID(t.Context(), 1)
	require.NoError(t, err)
	s := &metapb.Store{Id: id, Address: fmt.Sprint(inventedStore, 20000+id)}
	if k != "" {
		s.XXX_unrecognized = kind.Append(kind.AppendLevel(nil, kind.Level), k)
	}
	return s, c.PutStore(t.Context(), s)
}

// undecided makes a cluster that may become of either kind.
func undecided(t *testing.T, endpoints ...string) *client.Client {
	t.Helper()
	c, err := client.New(t.Context(), endpoints, client.Options{})
	require.NoError(t, err)
	t.Cleanup(c.Close)
	r := &metapb.Region{RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1}}
	var asks *metapb.Store
	for range 3 {
		asks, err = newStore(t, c, kind.Undecided)
		require.NoError(t, err)
		r.Id, err = c.AllocID(t.Context(), 2)
		require.NoError(t, err)
		r.Peers = append(r.Peers, &metapb.Peer{Id: r.Id + 1, StoreId: asks.Id})
	}
	require.NoError(t, c.Bootstrap(t.Context(), asks, r))
	require.Equal(t, kind.Undecided, kindOf(t, c))
	return c
}

func kindOf(t *testing.T, c *client.Client) kind.Kind {
	t.Helper()
	m, err := c.GetClusterConfig(t.Context())
	require.NoError(t, err)
	return kind.Of(m.XXX_unrecognized)
}

func ident(t *testing.T, dir string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, "SCHEDULER"))
	require.NoError(t, err)
	return string(text)
}

func TestKindIsDecidedOnceAndOverRestarts(t *testing.T) {
	for _, want := range []kind.Kind{kind.Raw, kind.Transactional} {
		t.Run(string(want), func(t *testing.T) {
			conf := config(t.TempDir())
			s := start(t, conf)
			c := undecided(t, s.Addr())
			_, err := c.DecideKind(t.Context(), "neither")
			require.ErrorAs(t, err, new(*client.Refused))
			for _, wanted := range []kind.Kind{want, kind.Raw, kind.Transactional} {
				got, err := c.DecideKind(t.Context(), wanted)
				require.NoError(t, err)
				require.Equal(t, want, got)
			}
			stop(t, s)

			s = start(t, conf)
			c, err = client.New(t.Context(), []string{s.Addr()}, client.Options{})
			require.NoError(t, err)
			defer c.Close()
			require.Equal(t, want, kindOf(t, c))
			_, err = newStore(t, c, kind.Raw)
			if want == kind.Raw {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, "this cluster is transactional")
			}

			// The stores know it when the scheduler is lost.
			conf = config(t.TempDir())
			conf.RecoverClusterID = c.ClusterID()
			s = start(t, conf)
			recovered, err := client.New(t.Context(), []string{s.Addr()}, client.Options{})
			require.NoError(t, err)
			defer recovered.Close()
			require.Equal(t, kind.Undecided, kindOf(t, recovered))
			_, err = newStore(t, recovered, want)
			require.NoError(t, err)
			require.Equal(t, want, kindOf(t, recovered))
		})
	}
}
