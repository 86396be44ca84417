package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"

	"github.com/flotillakv/flotilla/embedded"
)

func main() {
	dir := flag.String("data-dir", "flotilla-data", "directory of the cluster")
	flag.Parse()
	if err := run(context.Background(), *dir); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, dir string) (err error) {
	cluster, err := embedded.Start(ctx, embedded.Options{Dir: dir})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, cluster.Close(ctx)) }()

	c, err := cluster.Client(ctx)
	if err != nil {
		return err
	}
	defer c.Close()

	runs, _, err := c.Txn().Increment(ctx, []byte("runs"), 1)
	if err != nil {
		return err
	}
	fmt.Printf("run %d on %d stores\n", runs, len(cluster.Stores()))
	return nil
}
