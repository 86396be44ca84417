package tabular

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestQuotesThatMayBeTextStopTheImport(t *testing.T) {
	for _, separator := range strings.Split(separators, "") {
		for _, lineEnd := range []string{"\n", "\r\n", "\r"} {
			form := strings.NewReplacer(",", separator, "\n", lineEnd)
			file := form.Replace("key,value\na,1\nb,\"To be\nc,12\"\nd,4\n")
			got := readText(file, Options{})
			require.Equal(t, pairs("a", "1"), got.rows)
			require.Regexp(t, "^line 3.*may have swallowed other rows.*--quotes.*--no-quotes", got.err)

			readText(file, Options{Quotes: true}).require(t, pairs("a", "1", "b", form.Replace("To be\nc,12"), "d", "4"))
			readText(file, Options{NoQuotes: true}).require(t, pairs("a", "1", "b", `"To be`, "c", `12"`, "d", "4"))
		}
	}

	require.ErrorContains(t, readText("id\n\"a\nb\"\n", Options{Key: "{id}", Value: "id"}).err, "may have swallowed")
	require.ErrorContains(t, readText("key\tvalue\na\t\"Hi, you\"\n", Options{}).err, "needs no quotes")
	readText("\"key\"\t\"value\"\na\t\"Hi\"\n", Options{}).require(t, pairs("a", "Hi"))
	readText("key,value\na,\"Hi\"\n", Options{}).require(t, pairs("a", "Hi"))
	require.ErrorContains(t, readText("", Options{Quotes: true, NoQuotes: true}).err, "give either")
}

func TestFieldsAreIgnoredOnlyByChoice(t *testing.T) {
	const lines = `{"key":"a","value":1}
{"key":"b","value":1,"ttl":60,"expires":null}
{"key":"c","Value":2,"value":1,"ttl":60}
{"key":"d","value":1,"deadline":"2031-01-01T00:00:00Z"}
{"key":"e","value":1,"ttl_seconds":60,"deadline":"2031-01-01T00:00:00Z"}`
	got := readText(lines, Options{})
	require.Len(t, got.rows, 2)
	require.Len(t, got.bad, 3)
	require.Contains(t, got.bad[0], `line 2, field "ttl": the import would leave out this field`)

	chosen := Options{Value: "value"}
	require.Equal(t, `ignored these fields: "ttl", "Value", "deadline"`, readText(lines, chosen).remarks)
	require.Empty(t, readText(lines, Options{ValueJSON: true}).remarks)

	var many strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&many, `{"key":"a","value":1,"f%d":1}`+"\n", i)
	}
	require.Regexp(t, `"f19", and more$`, readText(many.String(), chosen).remarks)
}

func TestColumnsAndRowsAreIgnoredOnlyByChoice(t *testing.T) {
	const extraColumn = "key,value,ttl\na,1,60\n"
	require.ErrorContains(t, readText(extraColumn, Options{}).err, "would leave out these columns: ttl")
	readText(extraColumn, Options{Value: "value"}).require(t, pairs("a", "1"))

	const lateHeader = "Title\nb,2\nkey,value\na,1\n"
	require.ErrorContains(t, readText(lateHeader, Options{}).err, "line 2 may be data")
	readText(lateHeader, Options{HeaderLine: 3}).require(t, pairs("a", "1"))
	require.ErrorContains(t, readText(lateHeader, Options{HeaderLine: 2}).err, "line 2 is no header")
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
