package server_test

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/server"
)

// A member's usual configuration names the other members, which are lost too.
func TestARecoveryThatWaitsForOtherMembersSaysWhatToDo(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		change func(c *server.Config, other server.Config)
		warns  bool
	}{
		"initial-cluster": {func(*server.Config, server.Config) {}, true},
		"join":            {func(c *server.Config, other server.Config) { c.Join = other.PeerURLs }, true},
		"alone":           {func(c *server.Config, _ server.Config) { c.InitialCluster = c.Name + "=" + c.PeerURLs }, false},
		"no recovery":     {func(c *server.Config, _ server.Config) { c.RecoverClusterID = 0 }, false},
	} {
		t.Run(name, func(t *testing.T) {
			cs, log := three(t), &bytes.Buffer{}
			cs[0].RecoverClusterID = 7720682323750397883
			test.change(&cs[0], cs[1])
			s, err := server.Start(t.Context(), server.Options{Config: cs[0], Logger: slog.New(slog.NewTextHandler(log, nil))})
			require.NoError(t, err)
			stop(t, s)
			require.Equal(t, test.warns, strings.Contains(log.String(), "without join and initial-cluster"), "%s", log)
		})
	}
}
