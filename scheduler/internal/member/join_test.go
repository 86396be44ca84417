package member

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/server/v3/embed"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/security"
)

func TestEtcdErrorsAboutOtherMembersAreRecognized(t *testing.T) {
	for state, members := range map[string]string{"down": "", "behind": `[{"id": 1}]`} {
		other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("X-Etcd-Cluster-ID", "1")
			_, _ = io.WriteString(w, members) // etcd fails in any case
		}))
		t.Cleanup(other.Close)

		const own = "http://127.0.0.1:0"
		c := &Config{Name: "new", PeerURLs: own, InitialCluster: "new=" + own + ",old=" + other.URL, Security: new(security.TLS)}
		cfg, err := etcdConfig(c, t.TempDir(), own, slog.New(slog.DiscardHandler))
		require.NoError(t, err)

		_, err = embed.StartEtcd(cfg)
		entry, _ := errcode.Of(markUnreachable(err))
		require.Equal(t, errcode.Unavailable, entry.Code, "%s: %v", state, err)
	}
}
