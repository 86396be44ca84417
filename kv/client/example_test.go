package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"sync"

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

func ExampleClient_UpdateWith() {
	ctx := context.Background()
	scheduler, stop := startExampleCluster(ctx)
	defer stop()

	c, err := client.Dial(ctx, []string{scheduler}, nil, client.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	// Pessimistic: the visitors wait for the key's lock, instead of running again after a conflict.
	visit := func() error {
		return c.UpdateWith(ctx, client.TxOptions{Pessimistic: true}, func(tx *client.Tx) error {
			value, _, err := tx.GetForUpdate(ctx, []byte("visits"))
			if err != nil {
				return err
			}
			visits, _ := strconv.Atoi(string(value)) // 0 if the key is absent
			return tx.Put([]byte("visits"), []byte(strconv.Itoa(visits+1)))
		})
	}

	// Serializable: only one doctor can leave, although each writes a key of their own.
	errLastDoctor := errors.New("the last doctor must stay")
	leave := func(doctor, other string) error {
		return c.Update(ctx, func(tx *client.Tx) error {
			_, away, err := tx.Get(ctx, []byte("away/"+other))
			if err != nil {
				return err
			}
			if away {
				return errLastDoctor
			}
			return tx.Put([]byte("away/"+doctor), nil)
		})
	}

	var both sync.WaitGroup
	for doctor, other := range map[string]string{"alice": "bob", "bob": "alice"} {
		both.Go(func() {
			if err := errors.Join(visit(), leave(doctor, other)); err != nil {
				fmt.Println(err)
			}
		})
	}
	both.Wait()

	err = c.View(ctx, func(tx *client.Tx) error {
		value, _, err := tx.Get(ctx, []byte("visits"))
		fmt.Printf("%s visits\n", value)
		return err
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output:
	// the last doctor must stay
	// 2 visits
}

func ExampleClient_ViewWith() {
	ctx := context.Background()
	scheduler, stop := startExampleCluster(ctx)
	defer stop()

	c, err := client.Dial(ctx, []string{scheduler}, nil, client.Options{Zone: "a"})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	if err := c.Update(ctx, func(tx *client.Tx) error { return tx.Put([]byte("price"), []byte("7")) }); err != nil {
		log.Fatal(err)
	}

	var price []byte
	err = c.ViewWith(ctx, client.ViewOptions{Replica: client.Nearest}, func(tx *client.Tx) (err error) {
		price, _, err = tx.Get(ctx, []byte("price"))
		return err
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(string(price))
	// Output: 7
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

func ExampleTxnKeys_PutIf() {
	ctx := context.Background()
	scheduler, stop := startExampleCluster(ctx)
	defer stop()

	c, err := client.Dial(ctx, []string{scheduler}, nil, client.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	// Two editors have read the same page. Only the first can save a change.
	page, _, err := c.Txn().GetEntry(ctx, []byte("page"))
	if err != nil {
		log.Fatal(err)
	}
	for _, text := range []string{"by ada", "by bob"} {
		_, err := c.Txn().PutIf(ctx, page.Key, page.Commit, []byte(text), 0)
		fmt.Println(text, err)
	}
	// Output:
	// by ada <nil>
	// by bob the key has changed since it was read
}

func ExampleClient_Watch() {
	ctx := context.Background()
	scheduler, stop := startExampleCluster(ctx)
	defer stop()

	c, err := client.Dial(ctx, []string{scheduler}, nil, client.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	var position client.Position // a program stores it, and resumes there after a restart
	for event, err := range c.Watch(ctx, client.Watch{From: []byte("order/"), To: []byte("order0")}) {
		if err != nil {
			log.Fatal(err)
		}
		if event.Kind == client.EventPut {
			fmt.Printf("%s is %s\n", event.Key, event.Value)
			break
		}
		if event.Kind != client.EventResolved {
			continue
		}
		if position.Time == 0 { // the watch has begun, so it will deliver this change
			err := c.Update(ctx, func(tx *client.Tx) error { return tx.Put([]byte("order/1"), []byte("paid")) })
			if err != nil {
				log.Fatal(err)
			}
		}
		position = event.Position
	}
	// Output: order/1 is paid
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
	c, err := cluster.Keyspace(ctx, "example", nil) // makes the cluster transactional, as in production
	if err != nil {
		log.Fatal(err)
	}
	c.Close()

	return cluster.Endpoint(), func() {
		defer os.RemoveAll(dir)
		if err := cluster.Close(ctx); err != nil {
			log.Fatal(err)
		}
	}
}
