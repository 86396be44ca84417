package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"strings"

	"github.com/tikv/client-go/v2/txnkv"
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
	c, err := txnkv.NewClient(schedulers)
	if err != nil {
		return err
	}
	defer c.Close()

	tx, err := c.Begin()
	if err != nil {
		return err
	}
	if err := tx.Set([]byte("greeting"), []byte("hello")); err != nil {
		return err
	}
	if err := tx.Commit(ctx); err != nil {
		return err
	}

	now, err := c.GetTimestamp(ctx)
	if err != nil {
		return err
	}
	value, err := c.GetSnapshot(now).Get(ctx, []byte("greeting"))
	if err != nil {
		return err
	}
	fmt.Printf("greeting=%s\n", value)
	return nil
}
