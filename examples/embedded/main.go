package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strconv"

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

	value, found, err := c.Get(ctx, []byte("runs"))
	if err != nil {
		return err
	}
	runs := 0
	if found {
		if runs, err = strconv.Atoi(string(value)); err != nil {
			return err
		}
	}
	runs++
	if err := c.Put(ctx, []byte("runs"), []byte(strconv.Itoa(runs))); err != nil {
		return err
	}
	fmt.Printf("run %d on %d stores\n", runs, len(cluster.Stores()))
	return nil
}
