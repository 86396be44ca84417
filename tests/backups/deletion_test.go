package backups

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/network"
)

func TestAnExportFailsIfItsKeysWereDeletedAsARange(t *testing.T) {
	t.Parallel()
	s := newSite(t, true, "badger")
	require.NoError(t, s.Write(s.ctx, []bulk.Row{{Key: []byte("gone/1")}, {Key: []byte("kept/1")}}))
	before, err := s.Now(s.ctx)
	require.NoError(t, err)

	credentials, err := s.cluster.TLS.Credentials(nil)
	require.NoError(t, err)
	conn, err := network.Dial(s.cluster.Stores[0].Address, grpc.WithTransportCredentials(credentials))
	require.NoError(t, err)
	defer conn.Close()
	r, err := tikvpb.NewTikvClient(conn).UnsafeDestroyRange(s.ctx, &kvrpcpb.UnsafeDestroyRangeRequest{StartKey: []byte("gone/"), EndKey: []byte("gone0")})
	require.NoError(t, err)
	require.Empty(t, r.Error)

	at, file := fmt.Sprint(uint64(before)), filepath.Join(t.TempDir(), "all.csv")
	export := s.command("kv", "export", file, "--at", at)
	require.ErrorContains(t, export.Run(), "exit status 4")
	require.Contains(t, fmt.Sprint(export.Stderr), "deleted with its history")
	require.NoFileExists(t, file)

	require.Contains(t, s.run("kv", "export", "--at", at, "--prefix", "kept/"), "kept/1")
	require.Contains(t, s.run("kv", "export"), "kept/1")
}
