// Command bank moves money between accounts through an unmodified client-go, until it is
// killed. The campaign in tests/year runs it.
//
//	bank FOLDER KEYSPACE SCHEDULER...
//
// Each transfer also raises a counter of its teller. After the commit, the program prints the teller
// and that number, so a number that repeats shows a lost transfer. After an audit it prints "audited",
// or exits with 1 if the accounts do not add up.
package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/log"
	"github.com/tikv/client-go/v2/config"
	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/txnkv"
	"go.uber.org/zap"
)

// An account that does not exist holds 0, and so do all together.
const accounts, tellers = 60, 3

func account(i int) string { return fmt.Sprintf("account/%02d", i) }

func main() {
	if len(os.Args) < 4 {
		fatalf("usage: bank FOLDER KEYSPACE SCHEDULER...")
	}
	dir := os.Args[1]
	config.UpdateGlobal(func(c *config.Config) {
		c.Security = config.NewSecurity(filepath.Join(dir, "ca.pem"), filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem"), nil)
		c.TiKVClient.GrpcKeepAliveTimeout = 1 // as the manual recommends
	})

	logger, properties, err := log.InitLoggerWithWriteSyncer(&log.Config{Level: "info"}, os.Stderr, os.Stderr)
	if err != nil {
		fatalf("%v", err)
	}
	log.ReplaceGlobals(logger, properties)

	client, err := txnkv.NewClient(os.Args[3:], txnkv.WithAPIVersion(kvrpcpb.APIVersion_V2), txnkv.WithKeyspace(os.Args[2]))
	if err != nil {
		fatalf("client-go cannot connect: %v", err)
	}

	for teller := range tellers {
		go repeat(200*time.Millisecond, func(ctx context.Context) error { return transfer(ctx, client, teller) })
	}
	repeat(time.Second, func(ctx context.Context) error { return audit(ctx, client) })
}

// repeat tries again at once after a conflict, as applications do. The interval would count as a pause.
func repeat(interval time.Duration, work func(context.Context) error) {
	for range time.Tick(interval) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		err := work(ctx)
		for tikverr.IsErrWriteConflict(err) {
			err = work(ctx)
		}
		if err != nil {
			log.Warn("an attempt has failed", zap.String("error", err.Error()))
		}
		cancel()
	}
}

// transfer commits in two phases for the first teller, and in one round for the others.
func transfer(ctx context.Context, client *txnkv.Client, teller int) error {
	txn, err := client.Begin()
	if err != nil {
		return err
	}
	txn.SetEnableAsyncCommit(teller > 0)
	txn.SetEnable1PC(teller > 0)

	from := rand.IntN(accounts)
	to, amount := (from+1+rand.IntN(accounts-1))%accounts, 1+rand.IntN(100)
	counter := fmt.Sprint("teller/", teller)
	values, err := read(ctx, txn, account(from), account(to), counter)
	if err != nil {
		return err
	}

	for key, change := range map[string]int{account(from): -amount, account(to): amount, counter: 1} {
		if err := txn.Set([]byte(key), []byte(strconv.Itoa(values[key]+change))); err != nil {
			return err
		}
	}
	if err := txn.Commit(ctx); err != nil {
		return err
	}
	fmt.Println(teller, values[counter]+1)
	return nil
}

func audit(ctx context.Context, client *txnkv.Client) error {
	txn, err := client.Begin()
	if err != nil {
		return err
	}

	var all []string
	for i := range accounts {
		all = append(all, account(i))
	}
	balances, err := read(ctx, txn, all...)
	if err != nil {
		return err
	}

	total := 0
	for _, balance := range balances {
		total += balance
	}
	if total != 0 {
		fatalf("at %d, the accounts add up to %d instead of 0", txn.StartTS(), total)
	}
	fmt.Println("audited")
	return txn.Rollback()
}

func read(ctx context.Context, txn *txnkv.KVTxn, names ...string) (map[string]int, error) {
	var keys [][]byte
	for _, name := range names {
		keys = append(keys, []byte(name))
	}
	found, err := txn.BatchGet(ctx, keys)
	if err != nil {
		return nil, err
	}

	values := map[string]int{}
	for key, entry := range found {
		if values[key], err = strconv.Atoi(string(entry.Value)); err != nil {
			fatalf("%s is not a number: %v", key, err)
		}
	}
	return values, nil
}

func fatalf(format string, args ...any) {
	fmt.Fprintf(os.Stderr, format+"\n", args...)
	os.Exit(1)
}
