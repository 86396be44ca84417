package admin

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/gateway"
	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// explainFileKey returns an error if values has a key that only the file of a server can set. The
// scheduler knows no other server's keys, so its own error calls such a key misspelled.
func explainFileKey(values map[string]any) error {
	placement := clusterconfig.Select(settings.Default(), "")
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if clusterconfig.Find(name) != nil || placement[name] != nil {
			continue
		}

		if files := filesWith(name); len(files) > 0 {
			return command.Usage(fmt.Errorf("%s is not a setting of the whole cluster, and nothing was changed: "+
				"set it in that role's section of server.toml on each host, or with separate roles in %s, and restart the server",
				name, strings.Join(files, " or ")))
		}
	}
	return nil
}

// filesWith returns the names of the configuration files that can have a key.
func filesWith(key string) (files []string) {
	for file, config := range map[string]any{
		"scheduler.toml": server.DefaultConfig(), "store.toml": node.DefaultConfig(), "gateway.toml": gateway.DefaultConfig(),
	} {
		if clusterconfig.Select(config, key)[key] != nil {
			files = append(files, file)
		}
	}
	slices.Sort(files)
	return files
}
