package testcluster_test

import (
	"testing"

	"github.com/flotillakv/flotilla/testcluster"
)

// An example has no test to pass to Start, so TestExamples lends its own.
var t *testing.T

func TestExamples(test *testing.T) {
	t = test
	ExampleStart()
	ExampleCluster_Partition()
}

func ExampleStart() {
	cluster := testcluster.Start(t, testcluster.Stores(1)) // t is the *testing.T of your test
	if err := cluster.App("shop").Client().Put(t.Context(), []byte("greeting"), []byte("hello")); err != nil {
		t.Fatal(err)
	}
}

func ExampleCluster_Partition() {
	cluster := testcluster.Start(t) // t is the *testing.T of your test
	key := []byte("greeting")
	isolated := cluster.Leader(key)

	cluster.Partition(isolated)
	if leader := cluster.Leader(key); leader == isolated { // Leader waits for the election
		t.Fatalf("%v leads without a majority", leader)
	}
	cluster.Heal()
}
