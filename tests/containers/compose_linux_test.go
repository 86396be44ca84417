package containers

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"syscall"
	"testing"
	"time"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func (s *site) servicePlan(service types.ServiceConfig) plan {
	require.Empty(s.t, service.Entrypoint)
	uid, gid := s.parseUser(cmp.Or(service.User, s.image.user))
	p := plan{
		name: service.Name, dnsName: service.Name, resolver: "options ndots:0",
		args: service.Command, mayExit: service.HealthCheck == nil, grace: time.Duration(*service.StopGracePeriod),
		user: syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}, readOnly: service.ReadOnly,
	}
	if service.HealthCheck != nil {
		require.Equal(s.t, "CMD", service.HealthCheck.Test[0], "the image has no shell")
		p.ready = service.HealthCheck.Test[1:]
	}
	for name, value := range service.Environment {
		p.env = append(p.env, name+"="+*value)
	}
	for _, v := range service.Volumes { // a volume gets the owner of the image's directory
		var covered unix.Stat_t
		require.NoError(s.t, unix.Stat(s.mkdir(s.root, v.Target), &covered))
		dir := s.mkdir(s.dir, "volumes", v.Source)
		require.NoError(s.t, os.Chown(dir, int(covered.Uid), int(covered.Gid)))
		p.mounts = append(p.mounts, mount{dir, v.Target, v.ReadOnly})
	}
	return p
}

func TestCompose(t *testing.T) {
	isolated(t, func(s *site) {
		project, err := loadCompose(t, readFile(t, repository, "deploy/compose.yaml"))
		require.NoError(t, err)
		var plans []plan
		for _, service := range project.Services {
			plans = append(plans, s.servicePlan(service))
		}
		s.startAll(plans)
		s.awaitAllReady()
		app := &application{site: s, url: fmt.Sprint("http://127.0.0.1:", project.Services["gateway"].Ports[0].Target)}
		app.write()

		for _, p := range plans {
			if p.args[0] == "store" {
				s.containers["scheduler"].awaitOutput("can stop", "flotilla", "store", "can-stop", p.name+":20160")
			}
			s.containers[p.name].stop()
			s.startAll([]plan{p})
			s.containers[p.name].awaitReady()
			app.write()
		}
		s.restartAll(unix.SIGTERM)
		app.verify()

		scheduler := s.containers["scheduler"]
		scheduler.awaitOutput("3 stores up", "flotilla", "status", "--check")
		scheduler.awaitOutput("value 0", "flotilla", "kv", "get", "key-0")
		scheduler.awaitOutput("store-1:20180", "flotilla", "store", "list", "-o", "json")
		scheduler.requireJobsRun()
		scheduler.requireTimeZones()
	})
}

func TestComposeWithEtcd(t *testing.T) {
	isolated(t, func(s *site) {
		setting := regexp.MustCompile(`COMPOSE_PROFILES=(\S+)`).FindStringSubmatch(blockOf(t, composePage, "Add the etcd API", "sh"))
		project, err := loadCompose(t, readFile(t, repository, "deploy/compose.yaml"), setting[1])
		require.NoError(t, err)
		etcd := project.Services["etcd"]
		require.Equal(t, types.ServiceConditionCompletedSuccessfully, etcd.DependsOn["etcd-keyspace"].Condition)

		var plans []plan
		for _, service := range project.Services {
			if len(service.DependsOn) == 0 {
				plans = append(plans, s.servicePlan(service))
			}
		}
		s.startAll(plans)
		s.containers["etcd-keyspace"].awaitSuccess()
		s.startAll([]plan{s.servicePlan(etcd)})
		s.containers["etcd"].awaitReady()
		s.containers["scheduler"].awaitOutput("(transactional)", "flotilla", "status")

		call := func(method, body string) string {
			gateway := s.containers["etcd"]
			url := fmt.Sprintf("http://127.0.0.1:%d/v3/kv/%s", etcd.Ports[0].Target, method)
			out, err := gateway.run(exec.Command("curl", "-sS", "--fail-with-body", "-m", "60", "-d", body, url))
			require.NoError(t, err, out)
			return out
		}
		call("put", `{"key": "YQ==", "value": "Yg=="}`)

		s.start(s.containers["etcd-keyspace"].plan, s.newHost()).awaitSuccess() // as each further up does
		require.Contains(t, call("range", `{"key": "YQ=="}`), "Yg==")
	})
}

// requireJobsRun runs the commands that copy data, with their default state directory.
func (c *container) requireJobsRun() {
	c.awaitOutput("", "flotilla", "backup", "create", "backups")
	c.awaitOutput("restored", "flotilla", "restore", "backups", "--to-prefix", "restored/")
	c.awaitOutput("exported", "flotilla", "kv", "export", "keys.csv")
	c.awaitOutput("imported", "flotilla", "kv", "import", "keys.csv", "--key", "imported/{key}")
	c.awaitOutput("value 0", "flotilla", "kv", "get", "imported/restored/key-0")
}

// requireTimeZones names a time that clocks in Berlin skip, which only the zone's rules can tell.
func (c *container) requireTimeZones() {
	for zone, want := range map[string]string{"Europe/Berlin": "local clocks skip", "Europe/Berln": "no known time zone"} {
		get := c.command([]string{"flotilla", "kv", "get", "key-0", "--at", "2026-03-29 02:30"})
		get.Env = append(get.Env, "TZ="+zone)
		out, err := c.run(get)
		require.Error(c.site.t, err)
		require.Contains(c.site.t, out, want)
	}
}
