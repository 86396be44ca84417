package doctor

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/security"
)

func TestVerdicts(t *testing.T) {
	const ms, gib = time.Millisecond, 1 << 30
	cfg, at := node.DefaultConfig(), setting{"the-key", "host:1"}
	store := *storeNeeds(&cfg, nil).disk
	syncs := func(slow, fast int) check {
		return judgeSync(store, disk{syncs: append(slices.Repeat([]time.Duration{11 * ms}, slow), slices.Repeat([]time.Duration{10 * ms}, fast)...)})
	}
	space := func(free, total uint64) check {
		return judgeSpace(store, disk{usage: vfs.DiskUsage{AvailBytes: free, TotalBytes: total}})
	}
	offset := func(sent, received time.Duration) check {
		theirs := time.Unix(1e9, 0)
		return judgeOffset("host:1", clockReading{theirs.Add(sent), theirs, theirs.Add(received)})
	}
	address := func(listen, ip string, remotePeers bool) check {
		return judgeAddress(advertised{at, listen}, resolution{ips: []string{ip}}, remotePeers)
	}
	peer := func(err error, connected bool) check {
		return judgePeer(at, contact{err: err, resolved: true, connected: connected})
	}
	for name, c := range map[string]struct {
		got          check
		status       status
		reason, says string
	}{
		"two slow syncs":         {syncs(2, 198), passed, "", "percentile 10.00 ms"},
		"three slow syncs":       {syncs(3, 197), warning, "slow", "storage.data-dir"},
		"time for only one sync": {syncs(1, 0), warning, "slow", "median 11.00 ms"},
		"tmpfs":                  {judgeSync(store, disk{inMemory: true}), warning, "in_memory", "reboot"},
		"read-only disk":         {judgeSync(store, disk{createErr: syscall.EROFS}), failed, "unwritable", "read-only"},
		"broken disk":            {judgeSync(store, disk{syncErr: syscall.EIO}), failed, "error", "check the disk"},

		"only the reserve":    {space(gib/2, gib), failed, "full", "576MiB"},
		"no room for the log": {space(gib, gib), warning, "low", "storage.data-dir"},
		"under a fifth":       {space(19*gib, 100*gib), warning, "low", "a fifth"},
		"a fifth":             {space(20*gib, 100*gib), passed, "", "20GiB of 100GiB"},
		"unknown space":       {judgeSpace(store, disk{usageErr: syscall.EIO}), skipped, "unknown", ""},

		"few files":    {judgeFileLimit(4095), warning, "low", "LimitNOFILE"},
		"enough files": {judgeFileLimit(4096), passed, "", "4096"},
		"no limit":     {judgeFileLimit(0), skipped, "unknown", ""},

		"synchronized":   {judgeClock(true, nil), passed, "", ""},
		"unsynchronized": {judgeClock(false, nil), warning, "unsynchronized", "timedatectl"},
		"unknown clock":  {judgeClock(false, errors.ErrUnsupported), skipped, "unknown", ""},
		"equal clocks":   {offset(900*ms, 901*ms), passed, "", "less than 1s"},
		"slow request":   {offset(-9500*ms, 0), passed, "", "less than 11s"},
		"slow response":  {offset(0, 9500*ms), passed, "", "less than 10s"},
		"rounded down":   {offset(2900*ms, 2901*ms), passed, "", "less than 3s"},
		"peer behind":    {offset(3100*ms, 3101*ms), warning, "behind", "at least 2s"},
		"peer ahead":     {offset(-2101*ms, -2100*ms), warning, "ahead", "at least 2s"},

		"low port":          {judgePort(at, syscall.EACCES), failed, "denied", "the-key"},
		"foreign address":   {judgePort(at, syscall.EADDRNOTAVAIL), failed, "error", "an address of this machine"},
		"port without host": {judgePort(at, &net.DNSError{}), failed, "unresolved", "the-key"},

		"one machine":               {address("127.0.0.1:1", "127.0.0.1", false), passed, "", "only this machine"},
		"loopback with peers":       {address("127.0.0.1:1", "127.0.0.1", true), warning, "loopback", "the-key"},
		"loopback for a wildcard":   {address(":1", "127.0.1.1", false), warning, "loopback", "127.0.1.1"},
		"loopback for an interface": {address("10.0.0.1:1", "::1", false), warning, "loopback", ""},
		"forwarded port":            {address("10.0.0.1:1", "192.0.2.1", true), passed, "", "192.0.2.1"},

		"peer not started":   {peer(syscall.ECONNREFUSED, false), warning, "refused", "not started yet"},
		"dropped packets":    {peer(context.DeadlineExceeded, false), failed, "silent", "firewall"},
		"peer hangs":         {peer(context.DeadlineExceeded, true), failed, "silent", "accepts the connection"},
		"silent name server": {judgePeer(at, contact{err: context.DeadlineExceeded}), failed, "unresolved", "DNS"},
		"no route":           {peer(syscall.EHOSTUNREACH, false), failed, "unreachable", "routes"},
		"another protocol":   {peer(io.EOF, true), failed, "protocol", "the-key"},
		"handshake":          {peer(&security.HandshakeError{Why: "has expired"}, true), failed, "tls", "has expired"},
		"alert":              {peer(&net.OpError{Op: "remote error", Err: io.EOF}, true), failed, "tls", "our certificate"},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, c.status, c.got.Status, c.got)
			require.Equal(t, c.reason, c.got.Reason)
			require.Contains(t, c.got.Message+c.got.Try, c.says)
			require.Equal(t, c.status == warning || c.status == failed, c.got.Try != "", "only problems have advice, and all of them")
		})
	}
}

func TestSchedulerCallsTheMembersThatItWouldUse(t *testing.T) {
	cfg := server.DefaultConfig()
	cfg.Name, cfg.InitialCluster = "a", "a=http://a:2380,b=http://b:2380"
	require.Equal(t, []setting{{"initial-cluster", "b:2380"}}, schedulerNeeds(&cfg, nil).peers)
	cfg.Join = "http://c:2379/, http://c:2379"
	require.Equal(t, []setting{{"join", "c:2379"}}, schedulerNeeds(&cfg, nil).peers)
	cfg.MovedMembers = "a=http://d:2380,b=https://[::1]:2380"
	require.Equal(t, []setting{{"moved-members", "[::1]:2380"}}, schedulerNeeds(&cfg, nil).peers)
}
