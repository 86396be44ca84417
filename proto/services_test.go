package proto_test

import (
	"bufio"
	"os"
	"strings"
	"testing"

	_ "github.com/pingcap/kvproto/pkg/deadlock" // for their descriptors
	_ "github.com/pingcap/kvproto/pkg/keyspacepb"
	_ "github.com/pingcap/kvproto/pkg/meta_storagepb"
	_ "github.com/pingcap/kvproto/pkg/pdpb"
	_ "github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// Each method of the services we speak has exactly one line in the table, and
// each line is a method.
func TestEveryMethodHasItsLine(t *testing.T) {
	tables := read(t, "COMPATIBILITY.md")
	for _, name := range []protoreflect.FullName{"tikvpb.Tikv", "pdpb.PD", "keyspacepb.Keyspace", "deadlock.Deadlock", "meta_storagepb.MetaStorage"} {
		d, err := protoregistry.GlobalFiles.FindDescriptorByName(name)
		require.NoError(t, err)
		lines := tables[string(name)]
		methods := d.(protoreflect.ServiceDescriptor).Methods()
		for i := range methods.Len() {
			method := string(methods.Get(i).Name())
			require.Contains(t, lines, method, "%s/%s has no line", name, method)
			delete(lines, method)
		}
		require.Empty(t, lines, "lines of %s without a method", name)
	}
}

// read gives the status of each method, by service.
func read(t *testing.T, path string) map[string]map[string]string {
	t.Helper()
	f, err := os.Open(path)
	require.NoError(t, err)
	defer func() { require.NoError(t, f.Close()) }()
	tables, service := make(map[string]map[string]string), ""
	for s := bufio.NewScanner(f); s.Scan(); {
		if title, ok := strings.CutPrefix(s.Text(), "## "); ok {
			service = title
			tables[service] = make(map[string]string)
			continue
		}
		cells := strings.Split(s.Text(), "|")
		if service == "" || len(cells) != 5 {
			continue
		}
		method, status := strings.TrimSpace(cells[1]), strings.TrimSpace(cells[2])
		if status == "status" || strings.HasPrefix(status, "-") {
			continue
		}
		require.Contains(t, []string{"served", "partly", "unimplemented"}, status, method)
		require.NotContains(t, tables[service], method, "%s/%s is there twice", service, method)
		tables[service][method] = status
	}
	return tables
}
