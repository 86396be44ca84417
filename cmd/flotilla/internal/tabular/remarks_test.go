package tabular

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestQuotesThatMayBeTextGetARemark(t *testing.T) {
	for _, separator := range strings.Split(separators, "") {
		for _, lineEnd := range []string{"\n", "\r\n", "\r"} {
			form := strings.NewReplacer(",", separator, "\n", lineEnd)
			got := readText(form.Replace("key,value\na,1\nb,\"To be\nc,12\"\nd,4\n"), Options{})
			require.Contains(t, got.remarks, "may have swallowed other rows, the first in line 3; --no-quotes")
		}
	}

	oneColumn := readText("id\n\"a\nb\"\n", Options{Key: "{id}", Value: "id"})
	require.Contains(t, oneColumn.remarks, "may have swallowed")

	require.Contains(t, readText("key\tvalue\na\t\"Hi, you\"\n", Options{}).remarks, "removed the quotes around 1 cell")
	require.Empty(t, readText("\"key\"\t\"value\"\na\t\"Hi\"\n", Options{}).remarks)
	require.Empty(t, readText("key,value\na,\"Hi\"\n", Options{}).remarks)
}

func TestIgnoredFieldsGetARemark(t *testing.T) {
	const lines = `{"key":"a","value":1}
{"key":"b","value":1,"ttl":60,"expires":null}
{"key":"c","Value":2,"value":1,"ttl":60}`
	require.Equal(t, `ignored these fields: "ttl", "Value"`, readText(lines, Options{}).remarks)
	require.Empty(t, readText(lines, Options{ValueJSON: true}).remarks)

	var many strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&many, `{"key":"a","value":1,"f%d":1}`+"\n", i)
	}
	require.Regexp(t, `"f19", and more$`, readText(many.String(), Options{}).remarks)
}

func TestQuotesCanBeText(t *testing.T) {
	o := Options{NoQuotes: true}
	got := readText("\"Title\nkey\tvalue\na\t\"To be\nb\t12\"\nc\t\"\"\n\t\"x\n", o)
	require.Equal(t, pairs("a", `"To be`, "b", `12"`, "c", `""`), got.rows)
	require.NotContains(t, got.remarks, "quotes")

	corrected := strings.Replace(string(got.badFile), "\t\t", "\td\t", 1)
	readText(corrected, o).require(t, pairs("d", `"x`))

	require.ErrorContains(t, readText(`{"key":1,"value":1}`, o).err, "are for CSV")
	o.Columns = []string{"key", "value"}
	readText("a\t\"1\n", o).require(t, pairs("a", `"1`))
}
