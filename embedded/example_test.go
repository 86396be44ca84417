package embedded_test

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/flotillakv/flotilla/embedded"
)

func Example() {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "flotilla-")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)

	cluster, err := embedded.Start(ctx, embedded.Options{Dir: dir})
	if err != nil {
		log.Fatal(err)
	}
	defer cluster.Close(ctx)

	kv, err := cluster.Client(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer kv.Close()

	if err := kv.Put(ctx, []byte("greeting"), []byte("hello")); err != nil {
		log.Fatal(err)
	}
	value, _, err := kv.Get(ctx, []byte("greeting"))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s from %d stores\n", value, len(cluster.Stores()))
	// Output: hello from 3 stores
}
