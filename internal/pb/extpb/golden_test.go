package extpb_test

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"
)

var update = flag.Bool("update", false, "rewrite the golden file")

const goldenFile = "testdata/fields.golden"

// goldenCase is a field, or a group of fields that are written together.
type goldenCase struct {
	name  string
	write func(fields []byte, n uint64) []byte // adds values derived from n, which are zero for 0
	read  func(fields []byte) any
}

// newerField is field 60,000, which only a later release could know.
const newerField = "\x82\xa6\x1d\x01?"

// transcript returns what the case writes, and what it reads from those bytes and from damaged
// ones.
func (c goldenCase) transcript() string {
	var out strings.Builder
	row := func(label string, fields []byte) {
		fmt.Fprintf(&out, "  %-10s [%x] %v\n", label, fields, c.read(slices.Clone(fields)))
	}
	written := c.write(nil, 300)
	first, _, _ := protowire.ConsumeTag(written)

	out.WriteString(c.name + "\n")
	row("absent", nil)
	row("zero", c.write(nil, 0))
	row("value", written)
	row("large", c.write(nil, 1<<63+7))
	row("then zero", c.write(slices.Clone(written), 0))
	row("then other", c.write(slices.Clone(written), 5))
	row("newer peer", append(c.write([]byte(newerField), 300), newerField...))
	row("truncated", written[:len(written)-1])
	row("bad start", c.write([]byte{0}, 300))
	row("bad end", append(slices.Clone(written), 0xff))
	row("wrong type", protowire.AppendFixed32(protowire.AppendTag(nil, first, protowire.Fixed32Type), 1))
	return out.String()
}

// Different releases exchange these bytes, and schedulers store some of them.
func TestGoldenFields(t *testing.T) {
	var got strings.Builder
	for _, c := range goldenCases {
		got.WriteString(c.transcript())
	}
	if *update {
		require.NoError(t, os.WriteFile(goldenFile, []byte(got.String()), 0o644))
	}

	want, err := os.ReadFile(goldenFile)
	require.NoError(t, err)
	require.Equal(t, string(want), got.String())
}

func FuzzArbitraryFields(f *testing.F) {
	for _, c := range goldenCases {
		f.Add(c.write(nil, 300))
	}
	f.Fuzz(func(t *testing.T, fields []byte) {
		before := string(fields)
		for _, c := range goldenCases {
			c.read(fields)
			c.write(slices.Clip(fields), 1)
			require.Equal(t, before, string(fields), c.name)
		}
	})
}

func text(n uint64) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprint("t", n%1000)
}

func list(n uint64) []uint64 {
	if n == 0 {
		return nil
	}
	return []uint64{n, 0}
}

func all(results ...any) any { return results }
