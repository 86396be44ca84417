package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
)

func main() {
	scheduler := flag.String("scheduler", "127.0.0.1:2379", "scheduler addresses, separated by commas")
	flag.Parse()
	if err := run(context.Background(), strings.Split(*scheduler, ",")); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, schedulers []string) error {
	c, err := client.Dial(ctx, schedulers, nil, client.Options{})
	if err != nil {
		return err
	}
	defer c.Close()

	keys := c.Txn()
	if _, err := keys.Put(ctx, []byte("boat/ada"), []byte("sails")); err != nil {
		return err
	}
	if _, err := keys.PutTTL(ctx, []byte("boat/bob"), []byte("rows"), time.Hour); err != nil {
		return err
	}
	value, found, err := keys.Get(ctx, []byte("boat/ada"))
	if err != nil {
		return err
	}
	fmt.Printf("get: %s, found: %t\n", value, found)

	trips, _, err := keys.Increment(ctx, []byte("trips"), 1)
	if err != nil {
		return err
	}
	fmt.Println("trips:", trips)

	return c.View(ctx, func(tx *client.Tx) error {
		for pair, err := range tx.Range(ctx, client.Prefix([]byte("boat/"))) {
			if err != nil {
				return err
			}
			fmt.Printf("scan: %s=%s\n", pair.Key, pair.Value)
		}
		return nil
	})
}
