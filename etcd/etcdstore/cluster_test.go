package etcdstore_test

import (
	"testing"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/testcluster"
)

// A store imports package etcdstore, so that package's own tests cannot import testcluster.
func init() {
	etcdstore.StartCluster = func(t *testing.T, o etcdstore.ClusterOptions) etcdstore.Cluster {
		options := []testcluster.Option{testcluster.Stores(1)}
		if o.LifeTime > 0 {
			options = append(options, testcluster.GCLifeTime(o.LifeTime))
		}
		if o.OnDisk {
			options = append(options, testcluster.OnDisk(testcluster.Pebble))
		}
		return cluster{testcluster.Start(t, options...)}
	}
}

type cluster struct{ *testcluster.Cluster }

func (c cluster) KillScheduler()    { c.Kill(testcluster.Scheduler) }
func (c cluster) RestartScheduler() { c.Restart(testcluster.Scheduler) }
