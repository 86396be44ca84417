package client

import (
	"fmt"

	"github.com/flotillakv/flotilla/kv/client/internal/wire"
)

const (
	// maxRequestBytes is checked in the client, because a larger message would break the
	// stream for all of its calls. A store's own limit is lower.
	maxRequestBytes = 32 << 20

	// groupBytes and groupPairs cut a batch into requests.
	groupBytes = 1 << 20
	groupPairs = 1024

	// scanPage is the most pairs that one request of a scan asks for. Stores of earlier
	// releases serve up to 10,240.
	scanPage = 1024

	// An iterator's first page is short, because callers often stop early. Later pages
	// approach pageBytes, at which a store of this release ends any page.
	firstPage = 64
	pageBytes = wire.PageBytes
)

func checkSize(op string, n int) error {
	if n > maxRequestBytes {
		return &Refused{Op: op, Reason: fmt.Sprintf("request of %d bytes exceeds the limit of %d", n, maxRequestBytes)}
	}
	return nil
}
