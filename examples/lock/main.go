package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/client/lock"
)

func main() {
	scheduler := flag.String("scheduler", "127.0.0.1:2379", "scheduler addresses, separated by commas")
	flag.Parse()
	if err := run(context.Background(), strings.Split(*scheduler, ",")); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, schedulers []string) (err error) {
	c, err := client.Dial(ctx, schedulers, nil, client.Options{})
	if err != nil {
		return err
	}
	defer c.Close()

	l, err := lock.Acquire(ctx, c, "locks/report", lock.Options{})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.Release()) }()
	fmt.Println("holding the lock with token", l.Token())

	return l.Update(ctx, func(tx *client.Tx) error {
		return tx.Put([]byte("report/state"), []byte("done"))
	})
}
