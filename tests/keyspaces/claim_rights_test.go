package keyspaces

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/pb/claimpb"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

func TestOnlyAWriterMayClaimARange(t *testing.T) {
	s := startAccessStory(t)
	pd, err := scheduler.New(s.ctx, s.Endpoints(), scheduler.Options{TLS: new(s.Certs.Config("shop"))})
	require.NoError(t, err)
	defer pd.Close()
	stores, err := pd.GetAllStores(s.ctx)
	require.NoError(t, err)

	for user, want := range map[string]codes.Code{"client": codes.PermissionDenied, "shop": codes.OK} {
		_, err := claimpb.NewClaimsClient(s.As(user).Dial(stores[0].Address)).Claim(s.ctx, &claimpb.ClaimRequest{
			ClusterId: pd.ClusterID(), StoreId: stores[0].Id, Id: 1,
			Ranges: []*claimpb.Range{{Start: []byte("a"), End: []byte("b")}},
		})
		require.Equal(t, want, status.Code(err), "%s: %v", user, err)
	}
}
