package main

import (
	"context"
	"flag"
	"fmt"
	"os"

	"github.com/flotillakv/flotilla/kv/client"
)

func main() {
	dir := flag.String("client-dir", "prod/shop", "path of the application's client folder")
	flag.Parse()
	if err := run(context.Background(), *dir); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, dir string) error {
	c, err := client.DialDir(ctx, dir, client.Options{})
	if err != nil {
		return err
	}
	defer c.Close()

	connections, _, err := c.Txn().Increment(ctx, []byte("connections"), 1)
	if err != nil {
		return err
	}
	fmt.Println("connections:", connections)
	return nil
}
