package client_test

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/flotillakv/flotilla/embedded"
	"github.com/flotillakv/flotilla/kv/client"
)

func Example() {
	ctx := context.Background()
	scheduler, stop := startExampleCluster(ctx)
	defer stop()

	c, err := client.Dial(ctx, []string{scheduler}, nil, client.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	if err := c.Put(ctx, []byte("greeting"), []byte("hello")); err != nil {
		log.Fatal(err)
	}
	value, found, err := c.Get(ctx, []byte("greeting"))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(string(value), found)
	// Output: hello true
}

func ExampleClient_Update() {
	ctx := context.Background()
	scheduler, stop := startExampleCluster(ctx)
	defer stop()

	c, err := client.Dial(ctx, []string{scheduler}, nil, client.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	// Both keys are written, or neither.
	err = c.Update(ctx, func(tx *client.Tx) error {
		if err := tx.Put([]byte("seat/7"), []byte("alice")); err != nil {
			return err
		}
		return tx.Put([]byte("guest/alice"), []byte("7"))
	})
	if err != nil {
		log.Fatal(err)
	}

	err = c.View(ctx, func(tx *client.Tx) error {
		for pair, err := range tx.Range(ctx, client.Scan{}) {
			if err != nil {
				return err
			}
			fmt.Printf("%s=%s\n", pair.Key, pair.Value)
		}
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output:
	// guest/alice=7
	// seat/7=alice
}

func ExampleClient_Settle() {
	ctx := context.Background()
	scheduler, stop := startExampleCluster(ctx)
	defer stop()

	c, err := client.Dial(ctx, []string{scheduler}, nil, client.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	err = c.Update(ctx, func(tx *client.Tx) error {
		return tx.Put([]byte("order/1"), []byte("paid"))
	})
	committed := err == nil
	if client.IsOutcomeUnknown(err) {
		// The response to the commit was lost. Find out whether the transaction has committed.
		var commit client.Timestamp
		commit, err = c.Settle(ctx, err)
		committed = commit != 0
	}
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("committed:", committed)
	// Output: committed: true
}

// startExampleCluster starts an empty cluster of one store, and returns its scheduler's address.
func startExampleCluster(ctx context.Context) (scheduler string, stop func()) {
	dir, err := os.MkdirTemp("", "flotilla-")
	if err != nil {
		log.Fatal(err)
	}
	cluster, err := embedded.Start(ctx, embedded.Options{Dir: dir, Stores: 1})
	if err != nil {
		log.Fatal(err)
	}
	return cluster.Endpoint(), func() {
		defer os.RemoveAll(dir)
		if err := cluster.Close(ctx); err != nil {
			log.Fatal(err)
		}
	}
}
