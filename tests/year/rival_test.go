//go:build linux

package year

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// onEtcd ends the names of the applications whose pauses are only reported.
const onEtcd = " on etcd"

func usesFlotilla(app string) bool { return !strings.HasSuffix(app, onEtcd) }

const rivalPort = 12379

// rivalUnit has etcd's default timing, and its data on the same disk as Flotilla's.
const rivalUnit = `[Service]
Type=notify
ExecStart=/usr/bin/etcd --name %[1]s --data-dir /var/lib/flotilla/etcd --auto-compaction-retention 2m --log-level warn \
  --listen-client-urls http://%[1]s:12379 --advertise-client-urls http://%[1]s:12379 \
  --listen-peer-urls http://%[1]s:12380 --initial-advertise-peer-urls http://%[1]s:12380 \
  --initial-cluster %[2]s --initial-cluster-state %[3]s
Restart=on-failure
RestartSec=5
[Install]
WantedBy=multi-user.target`

// The rival is an etcd on the same hosts, which therefore meets the same faults.
type rival struct {
	*coordinator
	site      *site
	apiServer *apiServer
}

func startRival(s *site, p *pulses) *rival {
	r := &rival{coordinator: newCoordinator(s.t, p, coordinatorName+onEtcd), site: s}
	r.lost = s.t.Logf
	for _, host := range s.hosts {
		r.deploy(host, "new")
	}
	r.start(clientv3.Config{Endpoints: urls("http", s.hosts, rivalPort), Logger: zap.NewNop()})

	storage := func() []string { return []string{"--etcd-servers=" + strings.Join(r.client.Endpoints(), ",")} }
	r.apiServer = &apiServer{site: s, counter: newCounter(s.t, p, kubernetesName+onEtcd), storage: storage, port: 7443}
	r.apiServer.start()
	return r
}

func (r *rival) stop() {
	r.apiServer.stop()
	r.coordinator.stop()
}

func peerURL(host string) string { return fmt.Sprintf("http://%s:12380", host) }

func (r *rival) deploy(host, state string) {
	var members []string
	for _, h := range r.site.hosts {
		members = append(members, h+"="+peerURL(h))
	}
	r.site.run(`echo '%[2]s' | ssh root@%[1]s 'cat >/etc/systemd/system/etcd.service'
		ssh root@%[1]s systemctl enable --now --no-block etcd`, host, fmt.Sprintf(rivalUnit, host, strings.Join(members, ","), state))
}

func (r *rival) await(what string, condition func(context.Context) error) {
	r.site.await(what, func() error { return attempt(condition)(r.t.Context()) })
}

// member returns nil for a host that has none.
func (r *rival) member(ctx context.Context, host string) (*pb.Member, error) {
	list, err := r.client.MemberList(ctx)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(list.Members, func(m *pb.Member) bool { return m.PeerURLs[0] == peerURL(host) }); i >= 0 {
		return list.Members[i], nil
	}
	return nil, nil
}

// replace removes a member before it adds its successor, as etcd's manual advises.
func (r *rival) replace(old, successor string) {
	r.client.SetEndpoints(urls("http", r.site.others(successor), rivalPort)...)
	r.await("etcd has lost a member", func(ctx context.Context) error {
		m, err := r.member(ctx, old)
		if m != nil {
			_, err = r.client.MemberRemove(ctx, m.ID)
		}
		return err
	})
	r.await("etcd has a new member", func(ctx context.Context) error {
		m, err := r.member(ctx, successor)
		if m == nil && err == nil {
			_, err = r.client.MemberAdd(ctx, []string{peerURL(successor)})
		}
		return err
	})

	r.deploy(successor, "existing")
	r.site.run("ssh root@%s systemctl start etcd", successor)
	r.client.SetEndpoints(urls("http", r.site.hosts, rivalPort)...)
	r.apiServer.replace()
}

// lead makes a host the leader.
func (r *rival) lead(host string) {
	r.await("etcd's leader is on "+host, func(ctx context.Context) error {
		wanted, err := r.member(ctx, host)
		if err != nil {
			return err
		}

		for _, endpoint := range r.client.Endpoints() {
			one, dialErr := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}, Logger: zap.NewNop()})
			require.NoError(r.t, dialErr)
			_, err = one.MoveLeader(ctx, wanted.ID) // only the leader accepts this
			require.NoError(r.t, one.Close())
			if err == nil {
				break
			}
		}
		return err
	})
}
