package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"

	"github.com/flotillakv/flotilla/kv/client"
)

func main() {
	scheduler := flag.String("scheduler", "127.0.0.1:2379", "scheduler addresses, separated by commas")
	flag.Parse()
	if err := book(context.Background(), strings.Split(*scheduler, ",")); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	fmt.Println("alice has seat 7")
}

// book gives seat 7 to alice. After a conflict, Update calls its function again.
func book(ctx context.Context, schedulers []string) error {
	c, err := client.Dial(ctx, schedulers, nil, client.Options{})
	if err != nil {
		return err
	}
	defer c.Close()
	return c.Update(ctx, func(tx *client.Tx) error {
		_, taken, err := tx.Get(ctx, []byte("seat/7"))
		if err != nil {
			return err
		}
		if taken {
			return errors.New("seat 7 is taken")
		}
		if err := tx.Put([]byte("seat/7"), []byte("alice")); err != nil {
			return err
		}
		return tx.Put([]byte("guest/alice"), []byte("7"))
	})
}
