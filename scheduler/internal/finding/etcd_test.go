package finding

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAStoppedKeyspaceIsListedAtOnce(t *testing.T) {
	w := newWorld(t, 3)
	w.state.EtcdKeyspaces = []EtcdKeyspace{
		{Name: "lost", Port: 8380, Addrs: []string{"a:8380"}, Stopped: true}, {Name: "starting", Port: 8381},
	}
	list := w.look(0)
	require.Equal(t, []string{"etcd-keyspace-unserved:lost"}, named(list))
	require.False(t, list.Healthy)
	require.Contains(t, list.Summary, "; keyspace lost is out of service")

	w.state.EtcdKeyspaces[0].Stopped = false
	list = w.look(time.Minute)
	require.Equal(t, []string{"etcd-keyspace-unserved:starting"}, named(list))
	require.True(t, list.Healthy)
}
