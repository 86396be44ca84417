package extpb_test

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/flotillakv/flotilla/internal/pb/unknown"
)

// firstOwnNumber separates our fields from those of a newer kvproto, and of nested messages.
const firstOwnNumber = 1000

// declaration is a field of the schema.
type declaration struct {
	extended           protoreflect.FullName // empty in a nested message
	message, name, typ string
	number             protowire.Number
}

var (
	messagePattern = regexp.MustCompile(`(?m)^(?:// Extends (\w+\.\w+).*\n(?://.*\n)*)?message (\w+) \{((?s).*?)^\}`)
	fieldPattern   = regexp.MustCompile(`(?m)^\s*(\w+ \w+) (\w+) = (\d+)`)
)

// parseSchema reads the declarations itself, so that the tests do not need protoc.
func parseSchema(t *testing.T, schema string) (fields []declaration) {
	t.Helper()
	for _, m := range messagePattern.FindAllStringSubmatch(schema, -1) {
		for _, f := range fieldPattern.FindAllStringSubmatch(m[3], -1) {
			number, err := strconv.Atoi(f[3])
			require.NoError(t, err)
			fields = append(fields, declaration{
				extended: protoreflect.FullName(m[1]), message: m[2], typ: f[1], name: f[2], number: protowire.Number(number),
			})
		}
	}
	require.NotEmpty(t, fields)
	return fields
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	content, err := os.ReadFile(name)
	require.NoError(t, err)
	return string(content)
}

// checkNumbers finds the first field whose number cannot work.
func checkNumbers(fields []declaration) error {
	byName := map[string]declaration{}
	for _, f := range fields {
		if f.extended == "" {
			continue
		}
		if string(f.extended.Name()) != f.message { // protoc finds duplicates only within a message
			return fmt.Errorf("%s must have the name of %s", f.message, f.extended)
		}

		// kvproto would decode such a field itself, and our accessors would never see it.
		found, err := protoregistry.GlobalFiles.FindDescriptorByName(f.extended)
		if err != nil {
			return fmt.Errorf("%s: %w", f.extended, err)
		}
		theirs := found.(protoreflect.MessageDescriptor)
		if theirs.Fields().ByNumber(f.number) != nil || theirs.ReservedRanges().Has(f.number) {
			return fmt.Errorf("%s.%s: kvproto uses or reserves the number %d", f.message, f.name, f.number)
		}

		// Messages share encoded bytes, and the functions under proto/ accept those of several.
		if f.number < firstOwnNumber {
			continue
		}
		if other, seen := byName[f.name]; seen && (other.number != f.number || other.typ != f.typ) {
			return fmt.Errorf("%s differs between %s and %s", f.name, other.message, f.message)
		}
		byName[f.name] = f
	}
	return nil
}

func TestNumbersDoNotCollide(t *testing.T) {
	schema := readFile(t, "ext.proto")
	require.NoError(t, checkNumbers(parseSchema(t, schema)))

	for _, planted := range []struct{ old, new, want string }{
		{"staged = 50200", "staged = 2", "Store.staged: kvproto uses or reserves"},
		{"keyspace = 50095", "keyspace = 4", "Context.keyspace: kvproto uses or reserves"},
		{"level = 50003", "level = 50999", "level differs"},
		{"message Cluster", "message Other", "must have the name"},
	} {
		fields := parseSchema(t, strings.Replace(schema, planted.old, planted.new, 1))
		require.ErrorContains(t, checkNumbers(fields), planted.want)
	}
}

func TestAccessorsMatchTheSchema(t *testing.T) {
	var want, got []string
	for _, f := range parseSchema(t, readFile(t, "ext.proto")) {
		want = append(want, fmt.Sprintf("%s %s.%s = %d", f.typ, f.message, f.name, f.number))
	}

	generated := regexp.MustCompile(`const \w+ = (\d+)\n\n// \w+ returns the field "(.* = )`)
	for _, m := range generated.FindAllStringSubmatch(readFile(t, "ext.pb.go"), -1) {
		got = append(got, m[2]+m[1])
	}
	require.Equal(t, want, got, "run make proto")
}

func TestEveryOwnNumberHasAGoldenCase(t *testing.T) {
	var written []byte
	for _, c := range goldenCases {
		written = append(written, c.write(nil, 300)...)
	}

	for _, f := range parseSchema(t, readFile(t, "ext.proto")) {
		_, _, found := unknown.Find(written, f.number)
		require.True(t, found || f.number < firstOwnNumber, "%s.%s", f.message, f.name)
	}
}
