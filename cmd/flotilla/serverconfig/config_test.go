package serverconfig

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/config"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/quantity"
)

func parse(t *testing.T, text string) (Config, error) {
	file := filepath.Join(t.TempDir(), File)
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	c := Default()
	_, err := config.Layers{File: file}.Apply(&c)
	if err == nil {
		err = c.Validate()
	}
	return c, err
}

func TestMemoryIsDivided(t *testing.T) {
	store := node.DefaultConfig()
	quarter := node.DefaultMemoryLimit(&store, 1) / mib

	for text, want := range map[string][3]quantity.Size{ // the process, the store and the gateway in MiB
		"":                      {256 + 2*quarter, quarter, quarter},
		"memory-limit = '4GiB'": {4096, 1920, 1920},
		"memory-limit = '4GiB'\nroles = ['store', 'gateway']":          {4096, 2048, 2048},
		"memory-limit = '4GiB'\nroles = ['scheduler', 'store']":        {4096, 3840, 0},
		"memory-limit = '4GiB'\ngateway.gateway.memory-limit = '1GiB'": {4096, 2816, 1024},
		"store.storage.memory-limit = '3GiB'":                          {256 + 3072 + quarter, 3072, quarter},
	} {
		c, err := parse(t, text)
		require.NoError(t, err, text)
		c = c.Settled()
		assert.Equal(t, want, [3]quantity.Size{c.MemoryLimit / mib, c.Store.Storage.MemoryLimit / mib, c.Gateway.Gateway.MemoryLimit / mib}, text)
	}
}

func TestWrongSettings(t *testing.T) {
	for text, want := range map[string]string{
		"roles = []":                      "roles: must name at least one",
		"roles = ['stor']":                `"stor" is not scheduler, store or gateway`,
		"memory-limit = '100MiB'":         "memory-limit: 100MiB is too little",
		"memory-limit = '600MiB'":         "store.storage.memory-limit: 172MiB is too little",
		"store.log.level = 'debug'":       `unknown key "store.log"`,
		"log.level = 'loud'":              `log.level: "loud" is not`,
		"gateway.server.addr = 'nowhere'": "gateway.server.addr: ",
		"memory-limit = '2GiB'\nstore.storage.memory-limit = '2GiB'": "memory-limit: 2GiB is too little",
	} {
		_, err := parse(t, text)
		assert.ErrorContains(t, err, want, text)
	}

	_, err := parse(t, "roles = ['store']\ngateway.server.addr = 'nowhere'")
	assert.NoError(t, err, "a role that does not run has no effect")
}

func TestPrintedConfigurationCanBeRead(t *testing.T) {
	settled := Default().Settled()
	printed, err := config.Print(settled)
	require.NoError(t, err)

	read, err := parse(t, string(printed))
	require.NoError(t, err)
	again, err := config.Print(read.Settled())
	require.NoError(t, err)
	assert.Equal(t, string(printed), string(again))
}
