package admin

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

func TestStatusShowsTheApplications(t *testing.T) {
	apps := []admin.App{
		{
			Name: "kube", Keyspace: "kube", Permission: "write", State: "enabled", Etcd: true,
			Endpoints: []string{"https://a:8380", "https://b:8380"}, Unopened: []admin.UnopenedPort{{Gateway: "c:8379"}},
		},
		{Name: "red\x1b[31m", Keyspace: "shop", Permission: "read", State: "disabled"},
	}
	var text strings.Builder
	printApps(&text, slices.Repeat(apps, 6))

	require.Regexp(t, `kube +kube +write +etcd +https://a:8380,https://b:8380 \(not open on 1 gateway\)`, text.String())
	require.Regexp(t, `shop \(disabled\) +read +HTTP, gRPC +no gateway serves it`, text.String())
	require.Contains(t, text.String(), "(2 more;")
	require.NotContains(t, text.String(), "\x1b")
}
