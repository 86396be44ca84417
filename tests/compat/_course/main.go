package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/pingcap/log"
	"go.uber.org/zap"
)

// round writes, and then checks all keys of its workload. A fault may make it return an error.
type round func(ctx context.Context, n int) error

func main() {
	workloads := map[string]func(scheduler string) (round, error){"raw": rawRounds, "txn": txnRounds}
	if len(os.Args) != 3 || workloads[os.Args[1]] == nil {
		fatalf("usage: client-go raw|txn SCHEDULER")
	}
	log.SetLevel(zap.FatalLevel) // client-go logs every retry
	work, err := workloads[os.Args[1]](os.Args[2])
	if err != nil {
		fatalf("client-go cannot connect: %v", err)
	}
	for n, tick := 1, time.Tick(20*time.Millisecond); ; n++ {
		began := <-tick
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		if err := work(ctx, n); err != nil {
			fmt.Println("round", n, "has failed:", err)
		} else {
			fmt.Println(began.UnixNano())
		}
		cancel()
	}
}

func fatalf(format string, args ...any) {
	fmt.Printf(format+"\n", args...)
	os.Exit(1)
}
