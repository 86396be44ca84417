package failover

import (
	"testing"

	"github.com/flotillakv/flotilla/testcluster"
)

func TestSurvivesALostLeader(t *testing.T) {
	cluster := testcluster.Start(t)
	app := cluster.App("shop")
	c, key := app.Client(), []byte("greeting")
	if err := c.Put(t.Context(), key, []byte("hello")); err != nil {
		t.Fatal(err)
	}

	cluster.Kill(app.Leader(key))

	value, _, err := c.Get(t.Context(), key)
	if err != nil || string(value) != "hello" {
		t.Fatalf("got %q, %v", value, err)
	}
}
