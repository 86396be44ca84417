package containers

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// plan describes a container, as read from a Compose service or a pod.
type plan struct {
	name           string
	dnsName        string // empty if it has none
	namedWhenReady bool
	resolver       string // the rest of resolv.conf

	args, env   []string
	ready, live []string // the probes; live may be empty
	grace       time.Duration
	mayExit     bool // by itself, as a job does

	user     syscall.Credential
	readOnly bool
	mounts   []mount
}

type mount struct {
	source, target string
	readOnly       bool
}

type container struct {
	plan
	site    *site
	host    host
	sandbox sandbox
	link    netlink.Link
	process *exec.Cmd
	exited  chan struct{}
	removed bool
}

// start starts a container, and waits until it is live. Its name keeps its old address.
func (s *site) start(p plan, h host) *container {
	box, err := newSandbox()
	require.NoError(s.t, err)
	c := &container{plan: p, site: s, host: h, sandbox: box, exited: make(chan struct{})}
	c.link, err = s.network.connect(box, h)
	require.NoError(s.t, err)
	c.prepare()

	log, err := os.OpenFile(c.logPath(), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	require.NoError(s.t, err)
	defer log.Close()
	c.process = c.command(slices.Concat(s.image.entrypoint, p.args))
	c.process.Stdout, c.process.Stderr = log, log
	c.process.SysProcAttr.Cloneflags = unix.CLONE_NEWPID
	require.NoError(s.t, box.do(c.process.Start))
	go func() {
		_ = c.process.Wait() // remove checks the result
		close(c.exited)
	}()
	s.containers[p.name] = c
	if len(p.live) > 0 {
		c.awaitOutput("", p.live...)
	}
	return c
}

func (c *container) logPath() string { return filepath.Join(c.site.dir, c.name+".log") }

// prepare sets up the mounts and the host name.
func (c *container) prepare() {
	s := c.site
	etc := func(name, content string) mount {
		return mount{s.write(filepath.Join(s.dir, "etc", c.name, name), content, 0o644), "/etc/" + name, true}
	}
	for _, m := range c.mounts {
		s.mkdir(s.root, m.target)
	}
	for _, m := range append([]mount{
		{s.root, "/", c.readOnly},
		etc("hosts", fmt.Sprintf("127.0.0.1 localhost\n%s %s %s\n", c.host.ip(), c.dnsName, c.name)),
		etc("resolv.conf", fmt.Sprintf("nameserver %s\n%s\n", nameServer.ip(), c.resolver)),
	}, c.mounts...) {
		require.NoError(s.t, c.sandbox.do(func() error { return m.bind(s.root) }), m.target)
	}
	require.NoError(s.t, c.sandbox.do(func() error {
		return errors.Join(unix.Mount("proc", filepath.Join(s.root, "proc"), "proc", unix.MS_RDONLY, ""),
			unix.Sethostname([]byte(c.name)), unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))
	}))
}

func (m mount) bind(root string) error {
	target := filepath.Join(root, m.target)
	if err := unix.Mount(m.source, target, "", unix.MS_BIND, ""); err != nil || !m.readOnly {
		return err
	}
	return unix.Mount("", target, "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY, "")
}

// command returns a process of the container, which its sandbox must start.
func (c *container) command(args []string) *exec.Cmd {
	path := args[0]
	if !filepath.IsAbs(path) {
		path = "/usr/bin/" + path // in the default PATH of every engine
	}
	return &exec.Cmd{
		Path: path, Args: args, Dir: c.site.image.dir, Env: slices.Concat([]string{"HOME=/", "HOSTNAME=" + c.name}, c.site.image.env, c.env),
		SysProcAttr: &syscall.SysProcAttr{Chroot: c.site.root, Credential: &c.user},
	}
}

// run runs a process in the container's namespaces, and returns its output.
func (c *container) run(process *exec.Cmd) (string, error) {
	var out strings.Builder
	process.Stdout, process.Stderr = &out, &out
	err := c.sandbox.do(process.Run)
	return out.String(), err
}

// awaitOutput repeats a command in the container until it succeeds and prints the wanted text.
func (c *container) awaitOutput(wanted string, args ...string) (out string) {
	c.site.t.Helper()
	c.site.await(fmt.Sprint(c.name, args), func() (err error) {
		if out, err = c.run(c.command(args)); err != nil || !strings.Contains(out, wanted) {
			return fmt.Errorf("want %q, got %v: %s", wanted, err, out)
		}
		return nil
	})
	return out
}

func (c *container) awaitReady() {
	c.awaitOutput("", c.ready...)
	c.publish()
}

// awaitSuccess waits until a job has exited.
func (c *container) awaitSuccess() {
	c.site.await(c.name, func() error {
		if c.running() {
			return errors.New("it still runs")
		}
		return nil
	})
	require.True(c.site.t, c.process.ProcessState.Success(), "%s: %v", c.name, c.process.ProcessState)
}

// publish makes the container's name resolve to its address.
func (c *container) publish() { c.site.network.records.Store(c.dnsName, c.host) }

func (c *container) running() bool {
	select {
	case <-c.exited:
		return false
	default:
		return true
	}
}

func (c *container) stop() {
	require.NoError(c.site.t, c.process.Process.Signal(unix.SIGTERM))
	c.remove(unix.SIGTERM)
}

func (c *container) kill() {
	if !c.removed {
		_ = c.process.Process.Kill() // it may have exited
		c.remove(unix.SIGKILL)
	}
}

// remove waits until a signal has ended the container. Its address then responds to nothing.
func (c *container) remove(sent unix.Signal) {
	t := c.site.t
	select {
	case <-c.exited:
	case <-time.After(c.grace):
		t.Fatalf("%s has not stopped within its grace period", c.name)
	}
	c.removed = true
	require.NoError(t, netlink.LinkDel(c.link))
	close(c.sandbox)
	require.True(t, sent == unix.SIGKILL || c.mayExit || c.process.ProcessState.Success(), "%s: %v", c.name, c.process.ProcessState)
}
