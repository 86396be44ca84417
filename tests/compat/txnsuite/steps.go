package txnsuite

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strconv"
	"testing"
	"time"

	tikverr "github.com/tikv/client-go/v2/error"
)

// Steps raises a counter once for each line of standard input, while its caller makes the scheduler
// fail. It answers each line with the transaction's start timestamp and the number of attempts that
// client-go has given up on.
func Steps(t *testing.T) {
	if os.Getenv("FLOTILLA_STEPS") == "" {
		t.Skip("SKIPPED: FLOTILLA_STEPS is not set; tests/failover runs this")
	}
	s := open(t, read(t))
	least, most := 0, 0 // that the counter can be
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		for failed, end := 0, time.Now().Add(time.Minute); ; failed++ {
			start, found, err := s.raise(os.Getenv("FLOTILLA_STEPS"))
			if found >= 0 && (found < least || found > most) {
				t.Fatalf("the counter is %d, want %d to %d", found, least, most)
			}
			most++
			if err == nil {
				least, most = found+1, found+1
				fmt.Println(start, failed)
				break
			}
			fmt.Fprintln(os.Stderr, "client-go gave up:", err)
			if time.Now().After(end) {
				t.Fatalf("%+v", err)
			}
		}
	}
}

// raise adds one to a counter. found is its former value, or -1 if it was not read.
func (s *suite) raise(key string) (start uint64, found int, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	txn, err := s.Begin()
	if err != nil {
		return 0, -1, err
	}
	value, err := getValue(ctx, txn, []byte(key))
	if err == nil {
		found = must(strconv.Atoi(string(value)))
	} else if !tikverr.IsErrNotFound(err) {
		return 0, -1, err
	}
	if err := txn.Set([]byte(key), []byte(strconv.Itoa(found+1))); err != nil {
		return 0, found, err
	}
	return txn.StartTS(), found, txn.Commit(ctx)
}
