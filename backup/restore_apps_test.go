package backup

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/keyspace"
)

func TestRestoredPortsGiveWayToThoseOfTheCluster(t *testing.T) {
	catalog := func(ports ...string) *keyspace.Catalog {
		config := make(map[string]string)
		for i, p := range ports {
			config[fmt.Sprint(keyspace.ConfigPortPrefix, 8380+i)] = p
		}
		return &keyspace.Catalog{Keyspaces: []keyspace.Keyspace{{Name: keyspace.DefaultName, Config: config}}}
	}
	saved := catalog("open displaced", "open moved", "open back", "configured old", "closed removed", "retired")
	for _, name := range []string{"displaced", "moved", "back", "old", "removed", "unknown"} {
		saved.Keyspaces = append(saved.Keyspaces, keyspace.Keyspace{
			Name: name, Config: map[string]string{keyspace.ConfigAPI: keyspace.APIEtcd}, Grants: keyspace.Grants{name: keyspace.Write},
		})
	}

	var notes string
	ports := restoredPorts(saved, catalog("open moved", "open other", "closed back"), func(format string, args ...any) {
		notes += fmt.Sprintf(format, args...)
	})
	require.Equal(t, catalog("open moved", "open other", "open back", "open old", "closed removed", "retired").EtcdPorts(), ports)
	require.Regexp(t, `"displaced" had port 8380, which.*"moved" had port 8381, and keeps port 8380.*no port for keyspace "unknown"`, notes)
}
