package setup

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/config"
	"github.com/flotillakv/flotilla/cmd/flotilla/serverconfig"
)

// settingsOf returns what the servers of a host read from their files, in either layout.
func settingsOf(t *testing.T, name string) serverconfig.Config {
	t.Helper()
	c, err := readCluster("prod")
	require.NoError(t, err)

	settings := serverconfig.Default()
	settings.Roles = nil
	targets := map[string]any{
		"server.toml": &settings, "scheduler.toml": &settings.Scheduler, "store.toml": &settings.Store, "gateway.toml": &settings.Gateway,
	}
	for _, file := range c.hostNamed(name).files() {
		_, err := config.Layers{File: c.path(name, file)}.Apply(targets[file])
		require.NoError(t, err)
	}

	if c.hostNamed(name).SeparateRoles {
		settings.Log = settings.Store.Log
	}
	settings.Roles = nil
	return settings.Settled()
}

func TestConversionKeepsTheSettings(t *testing.T) {
	t.Chdir(t.TempDir())
	mustInit(t, "prod", "--hosts", "a,b,c,d", "--zones", "x,y,z,x", "--backup", "/mnt/backups", "--separate-roles")
	edit(t, "prod/a/scheduler.toml", "\nname =", "\nlease = 9\ngc.life-time = '7d'\nlog.level = 'debug'\nname =")
	edit(t, "prod/a/scheduler.toml", "\nstatus-addr", "\n#status-addr")
	edit(t, "prod/a/store.toml", "{ zone", "{ 'k8s.io/host' = 'a', zone")
	edit(t, "prod/a/store.toml", "[storage]", "[log.file]\nfilename = '/var/log/flotilla/a.log'\n[storage]\nmemory-limit = '700MiB'")
	edit(t, "prod/b/gateway.toml", "[pd]", "[etcd.listen]\nkube = '0.0.0.0:8380'\n[pd]")
	saveOnWindows(t, "prod/a/store.toml")

	convertAndBack := func(name string) (output string) {
		before, services := settingsOf(t, name), allFiles(t)["prod/"+name+"/services"]
		output = mustInit(t, "prod", "--convert", name)
		assert.Equal(t, before, settingsOf(t, name), name)
		assert.NoFileExists(t, "prod/"+name+"/store.toml")
		assert.Regexp(t, "^flotilla-server( flotilla-backup.*)?\n$", allFiles(t)["prod/"+name+"/services"])

		mustInit(t, "prod", "--convert", name, "--separate-roles")
		assert.Equal(t, before, settingsOf(t, name), name)
		assert.Equal(t, services, allFiles(t)["prod/"+name+"/services"])
		return output
	}
	assert.Contains(t, convertAndBack("a"), "left out: log.level in scheduler.toml\n")
	convertAndBack("d")

	// A scheduler that no longer has initial-cluster must not get it back.
	mustInit(t, "prod", "--hosts", "e", "--replace", "c")
	require.Empty(t, settingsOf(t, "b").Scheduler.InitialCluster)
	convertAndBack("b")

	mustInit(t, "prod", "--convert", "b")
	edit(t, "prod/b/server.toml", "roles =", "memory-limit = '8GiB'\nroles =")
	output, _ := runInit("prod", "--convert", "b", "--separate-roles")
	assert.Contains(t, output, "separate roles have no memory-limit")
}

func TestNewHostsKeepSeparateRolesUntilOneIsConverted(t *testing.T) {
	t.Chdir(t.TempDir())
	mustInit(t, "prod", "--hosts", "a,b,c", "--separate-roles")
	for _, h := range []string{"a", "b", "c"} {
		edit(t, "prod/"+h+"/store.toml", "[storage]", "[log]\nlevel = 'warn'\n[storage]\nreserve-space = '9GiB'")
	}
	mustInit(t, "prod", "--hosts", "d")
	mustInit(t, "prod", "--backup", "/mnt/backups")
	assert.Equal(t, "flotilla-store flotilla-gateway\n", allFiles(t)["prod/d/services"])
	assert.Contains(t, allFiles(t)["prod/a/services"], "flotilla-scheduler flotilla-store flotilla-gateway flotilla-backup")

	mustInit(t, "prod", "--convert", "b")
	mustInit(t, "prod", "--hosts", "e", "--replace", "c")
	assert.Subset(t, valuesIn(t, "prod/e/server.toml"), map[string]string{"log.level": "warn", "store.storage.reserve-space": "9GiB"})
	assert.Subset(t, valuesIn(t, "prod/b/server.toml"), map[string]string{
		"scheduler.join":     "https://a:2379,https://b:2379,https://e:2379",
		"store.pd.endpoints": "[a:2379 b:2379 e:2379]", "gateway.pd.endpoints": "[a:2379 b:2379 e:2379]",
	})
	assert.NotContains(t, valuesIn(t, "prod/b/server.toml"), "scheduler.initial-cluster")
}

func TestNewHostInheritsTheSettingsOfOneProcess(t *testing.T) {
	t.Chdir(t.TempDir())
	mustInit(t, "prod", "--hosts", "a,b,c")
	for _, h := range []string{"a", "b", "c"} {
		edit(t, "prod/"+h+"/server.toml", "roles =", "memory-limit = '8GiB'\nroles =")
		edit(t, "prod/"+h+"/server.toml", "[scheduler]", "[scheduler]\nlease = 9")
		edit(t, "prod/"+h+"/server.toml", "[gateway.pd]", "[gateway.etcd.listen]\nkube = '0.0.0.0:8390'\n[gateway.pd]")
	}

	mustInit(t, "prod", "--hosts", "d", "--replace", "a")
	assert.Subset(t, valuesIn(t, "prod/d/server.toml"), map[string]string{
		"memory-limit": "8GiB", "scheduler.lease": "9", "scheduler.name": "d", "gateway.etcd.listen.kube": "0.0.0.0:8390",
	})

	mustInit(t, "prod", "--hosts", "e")
	assert.Equal(t, "[store gateway]", valuesIn(t, "prod/e/server.toml")["roles"])
	assert.Contains(t, mustInit(t, "prod", "--hosts", "f", "--separate-roles"), "copy the new folders: memory-limit in store.toml")
	assert.NotContains(t, valuesIn(t, "prod/f/store.toml"), "memory-limit")
}
