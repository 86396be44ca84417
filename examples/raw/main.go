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
	c, err := client.Dial(ctx, schedulers, nil, client.Options{RawOnly: true})
	if err != nil {
		return err
	}
	defer c.Close()

	if err := c.Put(ctx, []byte("boat/ada"), []byte("sails")); err != nil {
		return err
	}
	if err := c.PutTTL(ctx, []byte("boat/bob"), []byte("rows"), time.Hour); err != nil {
		return err
	}
	value, found, err := c.Get(ctx, []byte("boat/ada"))
	if err != nil {
		return err
	}
	fmt.Printf("get: %s, found: %t\n", value, found)

	// '0' is the byte after '/', so this range holds all keys with the prefix "boat/".
	pairs, err := c.Scan(ctx, client.Scan{From: []byte("boat/"), To: []byte("boat0")})
	if err != nil {
		return err
	}
	for _, pair := range pairs {
		fmt.Printf("scan: %s=%s\n", pair.Key, pair.Value)
	}
	return nil
}
