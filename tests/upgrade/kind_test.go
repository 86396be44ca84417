package upgrade_test

import (
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
)

// ordersName is a keyspace with a kind.
const ordersName = "orders"

// A scheduler that was down when the level rose can still start with the third release. It must not
// lead, because it would hand out the keyspaces without their kinds.
func TestThirdReleaseDoesNotLeadKeyspacesWithAKind(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	b := startBank(t, current(t), shape{members: 3})
	b.stopLoad()
	require.NoError(t, b.orders.Stop(within(t, time.Minute)))
	late := b.Members[2].Role
	replace(t, b.Cluster, late, third.binary(t)) // while it runs, it holds the level back, even as a follower
	b.requireDeadlineTooEarly()
	b.requireKindTooEarly()

	require.NoError(t, late.Stop(30*time.Second))
	b.requireCollection() // another member leads
	b.gainKind()

	run(t, b.Cluster, late, third.binary(t))
	require.Eventually(t, func() bool {
		_, _ = b.Admin().TransferLeader(within(t, 5*time.Second), late.Name) // it must not succeed
		return late.Exited() != nil || leads(late)
	}, time.Minute, poll)
	require.False(t, leads(late))
	ends(t, late.Process, "needs-a-newer-release")
	b.requireKind()

	run(t, b.Cluster, late, current(t))
	awaitFormat(t, b.Cluster, b.dir, 7)
}

// requireKindTooEarly requires that a keyspace with a kind is not created, not even without its kind.
func (b *bank) requireKindTooEarly() {
	t := b.t
	t.Helper()
	out, err := b.createKeyspace(ordersName, "--kind", "transactional")
	var exit *exec.ExitError
	require.ErrorAs(t, err, &exit, out)
	require.EqualValues(t, errcode.ExitPrecondition, exit.ExitCode(), out)
	require.Regexp(t, "keyspaces with a kind.*upgrade", out)
	t.Log(out)

	catalog, err := b.scheduler.Catalog(within(t, time.Minute))
	require.NoError(t, err)
	require.Nil(t, catalog.Named(ordersName))
}

// gainKind creates a keyspace with a kind.
func (b *bank) gainKind() {
	b.t.Helper()
	out, err := b.createKeyspace(ordersName, "--kind", "transactional")
	require.NoError(b.t, err, out)
	b.requireKind()
}

// requireKind requires that the scheduler and the stores know the kind of that keyspace.
func (b *bank) requireKind() {
	t, ctx := b.t, within(b.t, time.Minute)
	t.Helper()
	kv, err := client.Dial(ctx, b.Endpoints(), b.TLS, client.Options{Budget: time.Minute, Keyspace: ordersName, RawOnly: true})
	require.NoError(t, err)
	defer kv.Close()

	k, err := kv.Keyspace(ctx)
	require.NoError(t, err)
	assert.Equal(t, kind.Transactional, k.Kind)
	require.ErrorContains(t, kv.Put(ctx, []byte("k"), []byte("v")), "is transactional")
}
