package server

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/proto/kind"
)

func TestARefusalHasItsCauseBesideTheText(t *testing.T) {
	for want, err := range map[keyspace.Cause]error{
		0: keyspace.NotEnabled.Errorf("keyspace %q is disabled", "a"),
		1: &request.WrongKind{Transactional: true},
		2: (&keyspace.Keyspace{Kind: kind.Transactional}).CheckMode(keyspace.Raw),
		3: keyspace.NotServing("is demoted"),
	} {
		r, _ := translate(err)
		for _, m := range []any{rawGetKeyTTL.refuse(r), r.key(), r.hard()} {
			require.EqualValues(t, want, extpb.Rejection(m).Cause(), r.text)
		}
		require.Equal(t, want, keyspace.CauseOf(r.text))
	}
}
