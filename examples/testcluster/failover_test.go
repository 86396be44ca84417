package failover

import (
	"testing"

	"github.com/flotillakv/flotilla/testcluster"
)

func TestSurvivesALostLeader(t *testing.T) {
	cluster := testcluster.Start(t)
	keys, key := cluster.Client().Txn(), []byte("greeting")
	if _, err := keys.Put(t.Context(), key, []byte("hello")); err != nil {
		t.Fatal(err)
	}

	cluster.Kill(cluster.Leader(key))

	value, _, err := keys.Get(t.Context(), key)
	if err != nil || string(value) != "hello" {
		t.Fatalf("got %q, %v", value, err)
	}
}
