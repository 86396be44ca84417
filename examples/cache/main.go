package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"strings"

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
	kv, err := client.Dial(ctx, schedulers, nil, client.Options{})
	if err != nil {
		return err
	}
	defer kv.Close()

	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	cache := NewCache()
	go func() { stop(cache.Run(ctx, kv, []byte("price/"), []byte("price0"))) }() // '0' follows '/'

	for _, price := range []string{"3", "4", "5"} {
		committed, err := put(ctx, kv, "price/tea", price)
		if err != nil {
			return err
		}
		if err := cache.Wait(ctx, committed); err != nil {
			return err
		}
		cached, _ := cache.Get("price/tea")
		fmt.Printf("wrote %s, and the cache has %s\n", price, cached)
	}
	return nil
}

// put writes a key as any other client might, and returns the commit timestamp.
func put(ctx context.Context, kv *client.Client, key, value string) (client.Timestamp, error) {
	var last *client.Tx
	err := kv.Update(ctx, func(tx *client.Tx) error {
		last = tx
		return tx.Put([]byte(key), []byte(value))
	})
	if err != nil {
		return 0, err
	}
	return last.CommitTS(), nil
}
