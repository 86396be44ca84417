package txnsuite

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"testing"

	"github.com/tikv/client-go/v2/tikv"
)

// operator asks the runner for what a client cannot do: to kill processes, to start
// them again, to move leaders and to merge regions.
type operator struct{ url string }

func findOperator(t *testing.T) operator {
	t.Helper()
	address := os.Getenv("FLOTILLA_OPERATOR")
	if address == "" {
		t.Skip("SKIPPED: FLOTILLA_OPERATOR is not set; `make compat` runs this")
	}
	return operator{address}
}

// errNotNow: a region stays as it is, because it has gone or cannot change right now.
var errNotNow = errors.New("not now")

// ask returns when it is done.
func (o operator) ask(verb string, arguments url.Values) error {
	answer, err := http.PostForm(o.url+"/"+verb, arguments)
	if err != nil {
		return err
	}
	defer func() { _ = answer.Body.Close() }() // read to its end
	text, err := io.ReadAll(answer.Body)
	switch {
	case err != nil || answer.StatusCode == http.StatusOK:
		return err
	case answer.StatusCode == http.StatusConflict:
		return errNotNow
	}
	return fmt.Errorf("%s %v: %s: %s", verb, arguments, answer.Status, text)
}

func (o operator) kill(address string) error { return o.ask("kill", url.Values{"address": {address}}) }

// start returns when the process that was killed is ready.
func (o operator) start(address string) error {
	return o.ask("start", url.Values{"address": {address}})
}

// change has an operator change a region: transfer ID STORE, or merge ID NEIGHBOUR.
func (o operator) change(verb string, region, with uint64) error {
	return o.ask("region", url.Values{"argument": {verb, fmt.Sprint(region), fmt.Sprint(with)}})
}

// locate returns the region that holds a key, as the scheduler knows it now.
func (s *suite) locate(ctx context.Context, key []byte) (*tikv.KeyLocation, error) {
	bo := tikv.NewBackoffer(ctx, 60_000)
	at, err := s.GetRegionCache().LocateKey(bo, key)
	if err != nil {
		return nil, err
	}
	s.GetRegionCache().InvalidateCachedRegion(at.Region)
	return s.GetRegionCache().LocateKey(bo, key)
}
