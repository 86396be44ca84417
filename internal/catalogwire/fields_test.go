package catalogwire

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/keyspace"
)

// Stores and schedulers of different releases exchange these bytes.
func TestFieldsArePinned(t *testing.T) {
	r := keyspace.Report{Store: 7, Stamp: keyspace.Stamp{Revision: 2, Sum: 3}, Secured: true, Offer: []byte("{}")}
	const report = "\x80\xce\x18\x07" + "\x88\xce\x18\x02" + "\x90\xce\x18\x03" + "\x98\xce\x18\x01" + "\xa2\xce\x18\x02{}"
	require.Equal(t, report, string(EncodeReport(r)))
	require.Equal(t, r, DecodeReport([]byte(report)))

	u := keyspace.Update{Catalog: []byte("{}"), Wanted: true}
	const update = "\xa8\xce\x18\x01" + "\xa2\xce\x18\x02{}"
	require.Equal(t, update, string(EncodeUpdate(u)))
	require.Equal(t, u, DecodeUpdate([]byte(update)))
	require.NotEmpty(t, EncodeUpdate(keyspace.Update{}), "no fields mean an older scheduler")
}
