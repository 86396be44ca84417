package keyspaces

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/tests/rig"
)

var (
	modelSeed  = flag.Uint64("backup-seed", 1, "first seed of TestBackupsAgainstAModel")
	modelSeeds = flag.Uint64("backup-seeds", 2, "number of its seeds")
	modelSteps = flag.Int("backup-steps", 40, "number of its steps for each seed")
)

// TestBackupsAgainstAModel checks that a backup or a restore is complete, or fails for a reason. The
// seed decides the steps, but not the timing of the servers.
func TestBackupsAgainstAModel(t *testing.T) {
	t.Parallel()
	for seed := *modelSeed; seed < *modelSeed+*modelSeeds; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			m := startBackupModel(t, seed)
			steps := []func(){
				m.write, m.write, m.write, m.write, m.deleteRange, m.dropOrCreate, m.changeRight, m.restart,
				m.loseFile, m.runSomeJob, m.runSomeJob, m.runSomeJob, m.restoreThePast, m.restoreThePast,
			}
			for range *modelSteps {
				pick(m, steps...)()
			}

			// Whatever has happened, every job recovers, and the status names a restorable backup.
			if !m.exists["orders"] {
				m.create("orders")
			}
			if !m.mayRead {
				m.changeRight()
			}
			for _, j := range m.jobs {
				for range 3 {
					m.writeTo("") // so that the deletion has keys to take
				}
				m.run(j, m.deleteRange)
			}
			m.checkStatus()
			t.Logf("%d restores match the model", m.matches)
			require.GreaterOrEqual(t, m.matches, len(m.jobs))
		})
	}
}

// modelPrefixes has the keyspaces of the model. The one without a prefix uses API V2.
var modelPrefixes = map[string]string{"orders": "", "volume": "v/"}

// place is a key in a keyspace, or outside all.
type place struct{ keyspace, key string }

// version is the keys after a change that has taken effect between two timestamps.
type version struct {
	began, ended uint64
	keys         map[place]string
}

// backupModel changes a cluster, and remembers all its versions.
type backupModel struct {
	*accessStory
	random *rand.Rand
	kv     map[string]*client.Client // by keyspace

	history []version
	exists  map[string]bool
	mayRead bool // the user shop may read the keyspace orders

	jobs    []*modelJob
	matches int
}

func pick[T any](m *backupModel, all ...T) T { return all[m.random.IntN(len(all))] }

func startBackupModel(t *testing.T, seed uint64) *backupModel {
	m := &backupModel{
		accessStory: startAccessStory(t), random: rand.New(rand.NewPCG(seed, 0)), kv: make(map[string]*client.Client),
		history: []version{{keys: map[place]string{}}}, exists: make(map[string]bool),
	}
	m.connect("")
	m.create("orders")
	m.create("volume")
	m.confirmed(m.access.Grant(m.ctx, accessadmin.Request{Grants: []accessadmin.Grant{{User: "shop", Right: accessadmin.Hold}}}))
	for range 6 {
		m.write()
	}

	for _, kind := range []jobKind{fullJob, incrementalJob, followJob} {
		for _, name := range []string{"", "orders"} {
			j := &modelJob{kind: kind, keyspace: name, dir: t.TempDir(), state: t.TempDir()}
			m.jobs = append(m.jobs, j)
			t.Cleanup(j.stop)
		}
	}
	return m
}

func (m *backupModel) as(user string) backup.Cluster {
	return backup.Cluster{Endpoints: m.Endpoints(), TLS: new(m.Certs.Config(user))}
}

func (m *backupModel) connect(name string) {
	c := m.as("admin")
	kv, err := client.Dial(m.ctx, c.Endpoints, c.TLS, client.Options{Keyspace: name})
	require.NoError(m.t, err)
	m.t.Cleanup(func() { kv.Close() })
	m.kv[name], m.exists[name] = kv, true
}

func (m *backupModel) now() uint64 {
	now, err := m.kv[""].Now(m.ctx)
	require.NoError(m.t, err)
	return uint64(now)
}

// change records a new version. do changes the cluster and the keys alike.
func (m *backupModel) change(do func(keys map[place]string)) {
	v := version{began: m.now(), keys: maps.Clone(m.history[len(m.history)-1].keys)}
	do(v.keys)
	v.ended = m.now()
	m.history = append(m.history, v)
}

// versionsAt returns what the cluster may have had at a time: one version, or two during a change.
func (m *backupModel) versionsAt(at uint64) []version {
	i := len(m.history) - 1
	for m.history[i].began >= at {
		i--
	}
	if at < m.history[i].ended {
		return m.history[i-1 : i+1]
	}
	return m.history[i : i+1]
}

func (m *backupModel) write() { m.writeTo(pick(m, "", "", "orders", "volume")) }

func (m *backupModel) writeTo(name string) {
	if !m.exists[name] {
		return
	}
	writes := make(map[string]string) // an empty value deletes
	for range 6 {
		value := fmt.Sprint(len(m.history))
		writes[fmt.Sprint(pick(m, "a/", "b/", "z/"), m.random.IntN(5))] = pick(m, value, value, value, "")
	}
	m.t.Logf("write %v to %q", writes, name)

	m.change(func(keys map[place]string) {
		require.NoError(m.t, m.kv[name].Update(m.ctx, func(tx *client.Tx) (err error) {
			for key, value := range writes {
				if value == "" {
					delete(keys, place{name, key})
					err = errors.Join(err, tx.Delete([]byte(key)))
				} else {
					keys[place{name, key}] = value
					err = errors.Join(err, tx.Put([]byte(key), []byte(value)))
				}
			}
			return err
		}))

		// A range deletion takes locks and versions in two steps, which the model does not know. A
		// read leaves no locks.
		readInto(m.t, map[place]string{}, name, m.kv[name])
	})
}

func (m *backupModel) deleteRange() {
	prefix := pick(m, "a", "b", "z")
	m.t.Log("delete the range", prefix)
	m.change(func(keys map[place]string) {
		store := tikvpb.NewTikvClient(m.As("admin").Dial(m.Addr(rig.StorePort, 0)))
		wait.Passes(m.t, func(t *assert.CollectT) {
			r, err := store.UnsafeDestroyRange(m.ctx, &kvrpcpb.UnsafeDestroyRangeRequest{StartKey: []byte(prefix + "/"), EndKey: []byte(prefix + "0")})
			require.NoError(t, err)
			require.Empty(t, r.Error)
		})
		maps.DeleteFunc(keys, func(p place, _ string) bool { return p.keyspace == "" && strings.HasPrefix(p.key, prefix) })
	})
}

func (m *backupModel) create(name string) {
	m.t.Log("create", name)
	_, _, err := keyspaceadmin.New(m.api).Create(m.ctx, keyspaceadmin.CreateRequest{Name: name, Prefix: []byte(modelPrefixes[name])})
	require.NoError(m.t, err)
	m.connect(name)
	if name == "orders" {
		m.changeRight()
	}
}

func (m *backupModel) dropOrCreate() {
	name := pick(m, "orders", "volume")
	if !m.exists[name] {
		m.create(name)
		return
	}

	m.t.Log("drop", name)
	m.change(func(keys map[place]string) {
		keyspaces := keyspaceadmin.New(m.api)
		_, _, err := keyspaces.Drop(m.ctx, name, keyspaceadmin.DropRequest{Now: true})
		require.NoError(m.t, err)
		wait.Passes(m.t, func(t *assert.CollectT) {
			_, _, err := keyspaces.Show(m.ctx, name)
			require.Error(t, err)
		})
		maps.DeleteFunc(keys, func(p place, _ string) bool { return p.keyspace == name })
	})
	m.confirmed(nil, nil, nil) // the store knows that the prefix is free again
	m.exists[name] = false
	if name == "orders" {
		m.loseRight()
	}
}

func (m *backupModel) changeRight() {
	if !m.exists["orders"] {
		return
	}
	m.t.Log("shop may read:", !m.mayRead)
	right := accessadmin.Request{Grants: []accessadmin.Grant{{User: "shop", Right: accessadmin.Read, Keyspace: "orders"}}}
	if m.mayRead {
		m.confirmed(m.access.Revoke(m.ctx, right))
		m.loseRight()
	} else {
		m.confirmed(m.access.Grant(m.ctx, right))
		m.mayRead = true
	}
}

// loseRight requires that a running job of the user ends by itself.
func (m *backupModel) loseRight() {
	m.mayRead = false
	for _, j := range m.jobs {
		if j.keyspace != "" && j.running != nil {
			wait.Passes(m.t, func(t *assert.CollectT) { require.Error(t, j.running.Err()) })
			j.stop()
		}
	}
}

func (m *backupModel) restart() {
	what := pick(m, "store", "scheduler", "job")
	m.t.Log("restart the", what)
	switch what {
	case "store":
		require.NoError(m.t, m.Stores[0].Kill(m.ctx))
		m.StartStore(0)
	case "scheduler":
		require.NoError(m.t, m.Schedulers[0].Close(m.ctx))
		m.StartScheduler(0)
	case "job": // its next step starts it again
		for _, j := range m.jobs {
			j.stop()
		}
	}
	m.confirmed(nil, nil, nil)
	readInto(m.t, map[place]string{}, "", m.kv[""])
}

// readInto adds the keys of a keyspace.
func readInto(t *testing.T, keys map[place]string, name string, kv *client.Client) {
	require.NoError(t, kv.View(t.Context(), func(tx *client.Tx) error {
		for pair, err := range tx.Range(t.Context(), client.Scan{}) {
			if err != nil {
				return err
			}
			p := place{name, string(pair.Key)}
			if key, found := strings.CutPrefix(p.key, modelPrefixes["volume"]); found {
				p = place{"volume", key}
			}
			keys[p] = string(pair.Value)
		}
		return nil
	}))
}
