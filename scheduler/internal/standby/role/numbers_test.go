package role

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/standby"
)

func TestASiteYieldsOnlyToItsSuccessor(t *testing.T) {
	const east, west, third = 1, 2, 3
	ofWest := keyspace.Promotion{Number: 1, Cluster: west, At: 20, Source: east, Reached: 10}
	after := func(s keyspace.Standby, requests ...standby.Request) (*keyspace.Standby, error) {
		c := &keyspace.Catalog{Standby: s}
		for _, req := range requests {
			if err := Apply(c, req, World{Now: 100, Cluster: east, Numbered: true}); err != nil {
				return nil, err
			}
		}
		return &c.Standby, nil
	}
	yielded := func(s keyspace.Standby, to keyspace.Promotion) *keyspace.Standby {
		next, err := after(s, standby.Request{Action: standby.Yield, Successor: to})
		require.NoError(t, err)
		return next
	}

	old := yielded(keyspace.Standby{}, ofWest)
	require.Equal(t, keyspace.Standby{Role: keyspace.Demoted, Since: 100, Successor: ofWest, Yielded: true}, *old)

	foreign := ofWest
	foreign.Source = third
	require.Zero(t, *yielded(keyspace.Standby{}, foreign))
	require.Equal(t, keyspace.Serving, yielded(keyspace.Standby{Promotion: keyspace.Promotion{Number: 1}}, ofWest).Role)

	// An earlier release has promoted east again, without a number.
	require.Equal(t, keyspace.Standby{Promoted: 40}, *yielded(keyspace.Standby{Promoted: 40}, ofWest))

	// West has become the standby again, so nobody else would serve.
	kept, err := after(keyspace.Standby{}, standby.Request{Action: standby.Yield, Successor: ofWest, Withdrawn: true})
	require.NoError(t, err)
	require.Equal(t, keyspace.Serving, kept.Role)
	require.Equal(t, ofWest.Number, kept.Promotion.Number)

	_, err = after(*old, standby.Request{Action: standby.Resume})
	require.ErrorContains(t, err, "--force")
	forced, err := after(*old, standby.Request{Action: standby.Resume, Force: true}, standby.Request{Action: standby.Yield, Successor: ofWest})
	require.NoError(t, err)
	require.Equal(t, keyspace.Serving, forced.Role)
	require.Equal(t, keyspace.Promotion{Number: 2, Cluster: east, At: 100, Source: west, Reached: ofWest.At}, forced.Promotion)
}
