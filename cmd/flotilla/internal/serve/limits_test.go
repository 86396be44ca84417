package serve

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pelletier/go-toml/v2"
	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/config"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/scheduler/server"
)

// limits of a key, as values of TOML: the good ones at both ends, with which a role starts, and
// some beyond them. A key without two ends has two good values.
type limits struct {
	least, most string
	bad         []string
	with        string // lines for further keys, without which these are not the limits
	alone       bool   // they do not go with the limits of other keys
}

const endless, much = "'2562047h0m0s'", "'1PiB'"

func bad(values ...string) []string { return values }

var (
	truths       = limits{least: "false", most: "true", bad: bad("'perhaps'", "2")}
	counts       = limits{least: "1", most: "9223372036854775807", bad: bad("0", "-1", "'many'")}
	countsFrom0  = limits{least: "0", most: "9223372036854775807", bad: bad("-1", "1.5")}
	workers      = limits{least: "0", most: "1024", bad: bad("-1", "1025")}
	operators    = limits{least: "0", most: "4096", bad: bad("-1", "4097")}
	sizes        = limits{least: "'1B'", most: much, bad: bad("'0B'", "'-1B'", "'1e9PiB'", "'big'")}
	sizesFrom0   = limits{least: "'0B'", most: much, bad: bad("'-1B'", "'1e9PiB'", "'8 apples'")}
	periods      = limits{least: "'100ms'", most: endless, bad: bad("'99ms'", "'-1s'", "'2562048h'", "5")} // from a tick
	periodsFrom0 = limits{least: "'0s'", most: endless, bad: bad("'-1s'", "'soon'")}
	entries      = limits{least: "'8MiB'", most: much, bad: bad("'8191KiB'", "'1e9PiB'")} // from the largest write

	files       = limits{least: "''", most: "''", bad: bad("'nowhere.pem'")}
	commonNames = limits{least: "[]", most: "[]", bad: bad("['a']", "'a'", "[1]")} // which need certificates
)

// bothLimits are those of keys that stores and schedulers have.
var bothLimits = map[string]limits{
	"log.level":            {least: "'debug'", most: "'error'", bad: bad("'loud'", "''")},
	"log.format":           {least: "'text'", most: "'json'", bad: bad("'xml'")},
	"log.file.filename":    {least: "''", most: "'role.log'", bad: bad("1")},
	"log.file.max-size":    {least: "0", most: "4096", bad: bad("-1", "4097")},
	"log.file.max-days":    countsFrom0,
	"log.file.max-backups": countsFrom0,

	"security.ca-path": files, "security.cert-path": files, "security.key-path": files, "security.pair-ca-path": files,
	"security.cert-allowed-cn": commonNames, "security.cert-peer-cn": commonNames, "security.cert-admin-cn": commonNames, "security.cert-scheduler-cn": commonNames,
	"security.cert-gateway-cn": commonNames,
}

var storeLimits = map[string]limits{
	"server.only-on-host":               {least: "''", most: "'127.0.0.1'", bad: bad("1")},
	"server.addr":                       {least: "'127.0.0.1:0'", most: "'localhost:0'", bad: bad("''", "'127.0.0.1'", "'127.0.0.1:65536'", "'0.0.0.0:20160'", "20160")},
	"server.advertise-addr":             {least: "''", most: "'localhost:65535'", bad: bad("'nowhere'", "'0.0.0.0:20160'")},
	"server.status-addr":                {least: "''", most: "'127.0.0.1:0'", bad: bad("'nowhere'", "'127.0.0.1:20160'", "'0.0.0.0:20180'")},
	"server.advertise-status-addr":      {least: "''", most: "'localhost:65535'", bad: bad("'nowhere'")},
	"server.labels":                     {least: "{}", most: "{zone = 'eu-1', host = ''}", bad: bad("'zone=a'", "1")},
	"server.insecure":                   truths,
	"server.staged":                     truths,
	"server.graceful-shutdown-timeout":  periodsFrom0,
	"server.slow-request-threshold":     periodsFrom0,
	"server.concurrent-send-snap-limit": countsFrom0,
	"server.concurrent-recv-snap-limit": countsFrom0,
	"server.snap-io-max-bytes-per-sec":  sizesFrom0,

	"storage.data-dir":      {least: "'a'", most: "'b/c'", bad: bad("''", "1")},
	"storage.engine":        {least: "'badger'", most: "'pebble'", bad: bad("'rocksdb'")},
	"storage.memory-limit":  {least: "'480MiB'", most: much, bad: bad("'479MiB'", "'1e9PiB'"), with: "storage.engine = 'badger'", alone: true},
	"storage.memtable-size": {least: "'63MiB'", most: "'1GiB'", bad: bad("'1023KiB'", "'4MiB'", "'62MiB'", "'1025MiB'"), with: "storage.engine = 'badger'"},
	"storage.cache-size":    {least: "'0B'", most: "'1TiB'", bad: bad("'-1B'", "'1025GiB'")},
	"storage.reserve-space": sizesFrom0,

	"storage.scrub-max-bytes-per-sec": sizesFrom0,

	"pd.endpoints": {least: "['127.0.0.1:2379']", most: "['127.0.0.1:2379', 'b:65535']", bad: bad("[]", "['nowhere']", "'127.0.0.1:2379'")},

	"raftstore.raft-base-tick-interval":             {least: "'96ms'", most: "'3s'", bad: bad("'999µs'", "'95ms'", "'3.001s'", "'10.001s'"), alone: true},
	"raftstore.raft-heartbeat-ticks":                {least: "1", most: "9", bad: bad("0", "10")},
	"raftstore.raft-min-election-timeout-ticks":     {least: "10", most: "19", bad: bad("2", "9", "20")},
	"raftstore.raft-max-election-timeout-ticks":     {least: "11", most: "1048576", bad: bad("10", "1048577")},
	"raftstore.raft-store-max-leader-lease":         {least: "'0s'", most: "'736ms'", bad: bad("'-1s'", "'737ms'")},
	"raftstore.raft-entry-max-size":                 {least: "'1B'", most: "'8MiB'", bad: bad("'0B'", "'9MiB'", "'1TiB'"), with: "storage.engine = 'badger'"},
	"raftstore.peer-pending-writes":                 counts,
	"raftstore.peer-pending-size":                   entries,
	"raftstore.store-pending-writes":                counts,
	"raftstore.store-pending-size":                  entries,
	"raftstore.store-pool-size":                     workers,
	"raftstore.apply-pool-size":                     workers,
	"raftstore.pd-heartbeat-tick-interval":          periods,
	"raftstore.pd-store-heartbeat-tick-interval":    periods,
	"raftstore.max-peer-down-duration":              periods,
	"raftstore.stale-peer-after":                    periods,
	"raftstore.hibernate-after":                     periodsFrom0,
	"raftstore.hibernated-heartbeat-interval":       periods,
	"raftstore.split-region-check-tick-interval":    periods,
	"raftstore.consistency-check-cycle":             periodsFrom0,
	"raftstore.consistency-check-max-bytes-per-sec": sizes,
	"raftstore.raft-log-gc-tick-interval":           periods,
	"raftstore.raft-log-gc-threshold":               countsFrom0,
	"raftstore.raft-log-gc-count-limit":             counts,
	"raftstore.raft-log-gc-size-limit":              sizes,
	"raftstore.raft-log-flush-size":                 sizes,
	"raftstore.raft-log-flush-interval":             periods,

	"coprocessor.region-split-size": sizesFrom0,
	"coprocessor.region-max-size":   {least: "'256MiB'", most: much, bad: bad("'255MiB'", "'1e9PiB'"), with: "coprocessor.region-split-size = '256MiB'"},
	"coprocessor.region-split-keys": countsFrom0,
	"coprocessor.region-max-keys":   {least: "10", most: counts.most, bad: bad("-1", "9"), with: "coprocessor.region-split-keys = 10"},
	"coprocessor.batch-split-limit": counts,
	"gc.rows-per-sec":               {least: "0", most: "10000000", bad: bad("-1", "10000001")},
	"gc.poll-interval":              {least: "'10ms'", most: endless, bad: bad("'9ms'", "'-1s'")},
	"split.write-qps-threshold":     countsFrom0,
	"split.qps-threshold":           countsFrom0,

	"raft-engine.target-file-size": {least: "'1MiB'", most: "'1GiB'", bad: bad("'1023KiB'", "'1025MiB'")},
	"raft-engine.cache-size":       sizesFrom0,
}

var schedulerLimits = map[string]limits{
	"only-on-host":          {least: "''", most: "'127.0.0.1'", bad: bad("1")},
	"name":                  {least: "'a'", most: "'Scheduler-1.example.org'", bad: bad("''", "'a b'", "'a=b'", "'a,b'")},
	"cluster-name":          {least: "''", most: "'team_1/prod-eu.2'", bad: bad("'a b'", "'a,b'")},
	"data-dir":              {least: "'a'", most: "'b/c'", bad: bad("''")},
	"recover-cluster-id":    countsFrom0,
	"client-urls":           {least: "'http://127.0.0.1:0'", most: "'http://localhost:0'", bad: bad("''", "'127.0.0.1:2379'", "'http://127.0.0.1:65536'", "'https://127.0.0.1:1'", "'http://0.0.0.0:1'")},
	"advertise-client-urls": {least: "''", most: "'http://localhost:65535'", bad: bad("'localhost:1'", "'http://:1'")},
	"peer-urls":             {least: "''", most: "'http://localhost:0'", bad: bad("'localhost:1'", "'http://0.0.0.0:1'", "'http://127.0.0.1:2379'")},
	"advertise-peer-urls":   {least: "''", most: "'http://localhost:65535'", bad: bad("'localhost:1'", "'http://:1'"), with: "peer-urls = 'http://127.0.0.1:2380'"},
	"initial-cluster": {least: "''", most: "'scheduler=http://127.0.0.1:2380,b=http://b:2380'", alone: true, with: "peer-urls = 'http://127.0.0.1:2380'",
		bad: bad("'scheduler'", "'a=http://127.0.0.1:2380'", "'scheduler=http://127.0.0.2:2380'", "'b=http://127.0.0.1:2380,scheduler=http://127.0.0.1:2380'")},
	"initial-cluster-state": {least: "'new'", most: "'existing'", bad: bad("'old'"), alone: true},
	"initial-cluster-token": {least: "''", most: "'x'", bad: bad("1")},
	"join": {least: "''", most: "'http://127.0.0.1:2379,http://b:2379'", alone: true, with: "peer-urls = 'http://127.0.0.1:2380'",
		bad: bad("'127.0.0.1:2379'", "'https://b:2379'")},
	"moved-members": {least: "''", most: "'scheduler=http://127.0.0.1:2380,b=http://b:2380'", alone: true,
		with: "peer-urls = 'http://127.0.0.1:2380'\njoin = 'http://b:2379'", bad: bad("'scheduler'")},
	"status-addr":         {least: "''", most: "'127.0.0.1:0'", bad: bad("'nowhere'", "'127.0.0.1:2379'", "'0.0.0.0:2381'")},
	"insecure":            truths,
	"lease":               {least: "1", most: "60", bad: bad("0", "61")},
	"tick-interval":       {least: "'1ms'", most: "'400ms'", bad: bad("'999µs'", "'-1s'", "'1m1s'", "'401ms'"), alone: true},
	"election-interval":   {least: "'50ms'", most: "'2s'", bad: bad("'49ms'", "'2.001s'", "'-1s'"), alone: true},
	"console.browse-keys": truths,
	"gc.enable":           truths,
	"gc.life-time":        {least: "'100ms'", most: "'87600h0m0s'", bad: bad("'99ms'", "'87601h'")},
	"gc.run-interval":     {least: "'10ms'", most: "'168h0m0s'", bad: bad("'9ms'", "'169h'")},
	"tso-save-interval":   {least: "'100ms'", most: "'1m0s'", bad: bad("'99ms'", "'1m1s'")},
	"quota-backend-bytes": {least: "'16MiB'", most: "'64GiB'", bad: bad("'15MiB'", "'65GiB'")},

	"new-cluster.kind":         {least: "''", most: "'transactional'", bad: bad("'undecided'", "'txn'")},
	"new-cluster.permissions":  {least: "false", most: "false", bad: bad("true", "'perhaps'")}, // without TLS
	"new-cluster.backup-users": {least: "[]", most: "['b', 'a', 'b']", bad: bad("['']", "[' a']")},

	"zone":                     {least: "''", most: "'eu-west-1a'", bad: bad("'a b'")},
	"replication.leader-zones": {least: "[]", most: "['a', 'b']", bad: bad("'a'", "['a,b']", "['']")},
	"replication.isolation-level": {least: "''", most: "'zone'", bad: bad("'rack'"), alone: true,
		with: "replication.location-labels = ['zone']"},

	"replication.max-replicas":           {least: "1", most: "15", bad: bad("0", "16")},
	"replication.location-labels":        {least: "[]", most: "['zone', 'rack', 'host']", bad: bad("'zone'", "['zone,host']", "['']")},
	"schedule.enable-replica-checker":    truths,
	"schedule.replica-schedule-limit":    operators,
	"schedule.leader-schedule-limit":     operators,
	"schedule.region-schedule-limit":     operators,
	"schedule.hot-region-schedule-limit": operators,
	"schedule.merge-schedule-limit":      operators,
	"schedule.max-snapshot-count":        {least: "1", most: "4096", bad: bad("0", "4097")},
	"schedule.max-merge-region-size":     {least: "0", most: "1048576", bad: bad("-1", "1048577", "'54MiB'")},
	"schedule.max-merge-region-keys":     {least: "0", most: "1099511627776", bad: bad("-1", "1099511627777")},
	"schedule.split-merge-interval":      {least: "'0s'", most: "'8760h0m0s'", bad: bad("'-1s'", "'8761h'")},
	"schedule.region-rest-time":          {least: "'0s'", most: "'24h0m0s'", bad: bad("'-1s'", "'25h'")},
	"schedule.max-store-down-time":       {least: "'1s'", most: endless, bad: bad("'999ms'")},
	"schedule.patrol-region-interval":    {least: "'1ms'", most: "'1m0s'", bad: bad("'999µs'", "'1m1s'")},
}

// Every key has a row, and whatever is beyond its limits is refused with its line and its value.
func TestLimitsOfEveryKey(t *testing.T) {
	for role, c := range map[string]struct {
		defaults any
		rows     map[string]limits
	}{
		"store":     {node.DefaultConfig(), storeLimits},
		"scheduler": {server.DefaultConfig(), schedulerLimits},
	} {
		rows := maps.Clone(c.rows)
		maps.Copy(rows, bothLimits)
		require.ElementsMatch(t, keysOf(t, c.defaults), slices.Collect(maps.Keys(rows)), "a key of %s has no row here, or a row no key", role)
		for key, row := range rows {
			t.Run(role+"/"+key, func(t *testing.T) {
				for _, good := range []string{row.least, row.most} {
					code, text, _ := checkFile(t, role, key, good, row.with)
					require.Zero(t, code, text)
				}
				for _, bad := range row.bad {
					code, text, file := checkFile(t, role, key, bad, row.with)
					require.Equal(t, command.ExitUsage, code, "%s is good: %s", bad, text)
					word, value := key[strings.LastIndexByte(key, '.')+1:], strings.TrimPrefix(strings.Trim(bad, "[]'"), "http://")
					require.True(t, slices.ContainsFunc(strings.Split(text, "\n"), func(line string) bool {
						return strings.HasPrefix(line, "flotilla: "+file+":1: ") && strings.Contains(line, word) &&
							(strings.Contains(line, value) || strings.Contains(line, "conflicts with") || strings.HasPrefix(key, "security."))
					}), "%s: %s", bad, text)
				}
			})
		}
	}
}

func root(con *command.Console) *cobra.Command {
	c := &cobra.Command{Use: "flotilla"}
	c.AddCommand(Store(con, Build{}), Scheduler(con, Build{}))
	return c
}

// checkFile has a role check a file in which the key stands in the first line.
func checkFile(t *testing.T, role, key, value, with string) (code int, text, file string) {
	file = filepath.Join(t.TempDir(), "c.toml")
	require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, "%s = %s\n%s\n", key, value, with), 0o600))
	var out bytes.Buffer
	code = command.Run(root, []string{role, "--config", file, "--check-config"}, &out, &out)
	return code, out.String(), file
}

// keysOf returns the keys of a configuration as they are printed.
func keysOf(t *testing.T, defaults any) (keys []string) {
	text, err := config.Print(defaults)
	require.NoError(t, err)

	sections := make(map[string]any)
	require.NoError(t, toml.Unmarshal(text, &sections))
	var walk func(prefix string, values map[string]any)
	walk = func(prefix string, values map[string]any) {
		for name, value := range values {
			if section, ok := value.(map[string]any); ok && len(section) > 0 {
				walk(prefix+name+".", section)
			} else {
				keys = append(keys, prefix+name)
			}
		}
	}
	walk("", sections)
	return keys
}

// What --check-config calls good starts: with all keys at their least, and at their most.
func TestRolesStartAtTheirLimits(t *testing.T) {
	testlength.SkipIfShort(t)
	for end, limit := range map[string]func(limits) string{"least": func(l limits) string { return l.least }, "most": func(l limits) string { return l.most }} {
		var sched server.Config
		t.Run("scheduler/"+end, func(t *testing.T) {
			sched = server.DefaultConfig()
			atLimits(t, &sched, schedulerLimits, limit, "peer-urls = ''\nadvertise-client-urls = ''\n") // alone, and reachable
			s, err := server.Start(t.Context(), server.Options{Config: sched})
			require.NoError(t, err)
			defer func() { require.NoError(t, s.Close(context.WithoutCancel(t.Context()))) }()
			for _, engine := range []string{node.Badger, node.Pebble} {
				c := node.DefaultConfig()
				atLimits(t, &c, storeLimits, limit, fmt.Sprintf("pd.endpoints = ['%s']\nstorage.engine = '%s'\nserver.advertise-addr = ''\n", s.Addr(), engine))
				n, err := node.Start(t.Context(), node.Options{Config: c})
				require.NoError(t, err, engine)
				limited, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), 10*time.Second)
				require.NoError(t, n.Close(limited), engine)
				cancel()
			}
		})
	}
}

// atLimits fills a configuration with one limit of each key; own lines win.
func atLimits(t *testing.T, target interface{ Validate() error }, rows map[string]limits, limit func(limits) string, own string) {
	dir := t.TempDir()
	text := own
	for _, key := range slices.Sorted(maps.Keys(rows)) {
		switch {
		case rows[key].alone || strings.Contains("\n"+own, "\n"+key+" = "):
		case strings.HasSuffix(key, "data-dir"):
			text += fmt.Sprintf("%s = '%s'\n", key, dir)
		default:
			text += fmt.Sprintf("%s = %s\n", key, limit(rows[key]))
		}
	}
	file := filepath.Join(t.TempDir(), "c.toml")
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	_, err := config.Layers{File: file}.Apply(target)
	require.NoError(t, err)
	require.NoError(t, target.Validate())
}
