package process

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestProductionUsesItsLinks(t *testing.T) {
	t.Cleanup(Forget)
	binary, err := Binary()
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()

	p, err := StartProduction(ctx, ProductionOptions{Binary: binary, Dir: t.TempDir(), Links: true})
	require.NoError(t, err)
	defer func() { assert.NoError(t, p.Kill()) }()
	p.DelayZones(time.Millisecond, p.Hosts[0])

	app, err := p.AddEtcdApp(ctx, "kube")
	require.NoError(t, err)
	require.Len(t, app.Endpoints, 3)

	require.Len(t, p.Processes(), 3)
	for i, g := range p.Gateways {
		called := func(r *Role) bool { return r.LinksFrom(p.Members[i].Role)[0].Carried() > 0 }
		assert.True(t, slices.ContainsFunc(p.Stores, called), "%s bypasses its links to the stores", g.Name)
		assert.True(t, slices.ContainsFunc(p.schedulers(), called), "%s bypasses its links to the schedulers", g.Name)
	}
}
