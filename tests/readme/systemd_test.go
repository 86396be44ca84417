package readme

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/rpc"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/flotillakv/flotilla/tests/process"
)

const (
	serverUnit    = "flotilla-server.service"
	schedulerUnit = "flotilla-scheduler.service"
	restartUnit   = "flotilla-restart.service"
	storeUnit     = "flotilla-store.service"
)

// systemd runs the services of all machines of a site.
type systemd struct {
	ctx     context.Context
	root    string // of the repository
	site    site
	sockets string // a directory whose path is short enough for sockets

	mu        sync.Mutex
	services  map[serviceID]*service
	enabled   map[serviceID]bool
	lastStore *service
}

type serviceID struct{ machine, unit string }

// A service is one run of a unit. Cancel kills it, or with the cause errStop stops it.
type service struct {
	cancel  context.CancelCauseFunc
	ready   chan struct{}
	done    chan struct{}
	failure error // valid after done
}

var errStop = errors.New("stopped")

func startSystemd(t *testing.T, root string, s site) *systemd {
	sockets, err := os.MkdirTemp("", "systemd")
	check(t, err)
	d := &systemd{ctx: t.Context(), root: root, site: s, sockets: sockets, services: map[serviceID]*service{}}
	d.enabled = map[serviceID]bool{}

	server := rpc.NewServer()
	check(t, server.RegisterName("systemd", d))
	listener, err := net.Listen("unix", filepath.Join(sockets, "control"))
	check(t, err)
	check(t, os.Symlink(listener.Addr().String(), filepath.Join(string(s), "systemd")))
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go server.ServeConn(conn)
		}
	}()

	t.Cleanup(func() {
		d.mu.Lock()
		defer d.mu.Unlock()

		for id, service := range d.services {
			<-service.done // the test's context has ended
			if t.Failed() && service.failure != nil {
				t.Logf("%s on 10.0.0.%s: %v", id.unit, id.machine, service.failure)
			}
		}
		check(t, errors.Join(listener.Close(), os.RemoveAll(sockets)))
	})
	return d
}

// Control carries out a call of systemctl. The first argument is the machine.
func (d *systemd) Control(args []string, out *string) error {
	started, err := d.change(args, out)
	if err != nil || slices.Contains(args, "--no-block") {
		return err
	}

	// The lock is free during the wait, because a unit may call systemctl itself.
	ctx, cancel := context.WithTimeout(d.ctx, patience)
	defer cancel()
	for _, s := range started {
		if err := s.await(ctx); err != nil {
			return err
		}
	}
	return nil
}

// change is Control without the wait. It returns the services that it has started.
func (d *systemd) change(args []string, out *string) ([]*service, error) {
	d.mu.Lock()
	defer d.mu.Unlock()

	words := withoutFlags(args)
	verbs := []string{"start", "stop", "restart", "enable", "disable", "is-active", "is-enabled", "daemon-reload"}
	if len(words) < 2 || !slices.Contains(verbs, words[1]) {
		return nil, fmt.Errorf("the test knows only %v", verbs)
	}
	verb, now := words[1], slices.Contains(args, "--now")

	var started []*service
	for _, name := range words[2:] {
		id := serviceID{number(words[0]), fullName(name)}
		unit, err := readUnit(d.root, d.site, id.machine, id.unit)
		if err != nil {
			return nil, err
		}

		if verb == "enable" || verb == "disable" {
			d.enabled[id] = verb == "enable"
		}
		if verb == "is-enabled" && !d.enabled[id] {
			return nil, fmt.Errorf("%s is not enabled", name)
		}
		if verb == "is-active" {
			if !d.services[id].running() || !closed(d.services[id].ready) {
				return nil, fmt.Errorf("%s is not active", name)
			}
			*out += "active\n"
		}
		if verb == "stop" || verb == "restart" || verb == "disable" && now {
			if err := d.services[id].stop(); err != nil {
				return nil, err
			}
		}
		if verb == "start" || verb == "restart" || verb == "enable" && now {
			started = append(started, d.start(id, unit))
		}
	}

	return started, nil
}

// start starts a unit in the background, unless it is running.
func (d *systemd) start(id serviceID, unit settings) *service {
	if d.services[id].running() {
		return d.services[id]
	}
	ctx, cancel := context.WithCancelCause(d.ctx)
	s := &service{cancel: cancel, ready: make(chan struct{}), done: make(chan struct{})}
	d.services[id] = s

	var earlier []*service
	for _, name := range strings.Fields(strings.Join(unit["After"], " ")) {
		earlier = append(earlier, d.services[serviceID{id.machine, name}])
	}
	if id.unit == storeUnit {
		earlier = append(earlier, d.lastStore)
		d.lastStore = s
	}
	if id.unit == serverUnit {
		d.delayStore(ctx, id.machine, d.lastStore)
		d.lastStore = s
	}

	go func() {
		defer close(s.done)
		for _, other := range earlier {
			if other != nil {
				_ = other.await(ctx) // only the order matters
			}
		}
		if ctx.Err() == nil {
			s.failure = d.run(ctx, id, unit, sync.OnceFunc(func() { close(s.ready) }))
		}
	}()
	return s
}

var storeAddr = regexp.MustCompile(`(?m)^addr = "(.*:20160)"`)

// delayStore keeps a new store from starting before an earlier server is ready. That server may need
// this machine's scheduler, so only the store's port is held, which flotilla server then tries again.
func (d *systemd) delayStore(ctx context.Context, machine string, earlier *service) {
	file, _ := os.ReadFile(d.site.disk(machine) + "/etc/flotilla/server.toml") // the server reports a missing file
	data, _ := os.ReadDir(d.site.disk(machine) + "/var/lib/flotilla/store")
	addr := storeAddr.FindSubmatch(file)
	if addr == nil || len(data) > 0 || !earlier.running() || closed(earlier.ready) {
		return
	}

	if port, err := net.Listen("tcp", string(addr[1])); err == nil {
		go func() {
			_ = earlier.await(ctx) // only the order matters
			_ = port.Close()
		}()
	}
}

// run runs the commands of a unit until they or the context end.
func (d *systemd) run(ctx context.Context, id serviceID, unit settings, ready func()) error {
	if filepath.Ext(id.unit) == ".timer" {
		ready()
		<-ctx.Done()
		return nil
	}

	env, err := unit.environment()
	if err != nil {
		return err
	}
	address := filepath.Join(d.sockets, id.unit+id.machine)
	socket, err := net.ListenPacket("unixgram", address)
	if err != nil {
		return err
	}
	defer os.Remove(address)
	defer socket.Close()

	prelude := fmt.Sprintf(shell, d.site, d.root, d.site.disk(id.machine), id.machine)
	p, err := process.Start(process.Command{
		Name: strings.TrimSuffix(filepath.Base(d.site.journal(id.machine, id.unit)), ".log"),
		Dir:  string(d.site),
		Path: "/bin/sh",
		Args: []string{"-c", prelude + unit.script()},
		Env:  append(env, "NOTIFY_SOCKET="+address),
	})
	if err != nil {
		return err
	}
	if slices.Contains(unit["Type"], "notify") {
		go awaitNotice(socket, ready)
	} else if !slices.Contains(unit["Type"], "oneshot") {
		ready()
	}

	select {
	case <-p.Ended():
		return p.Exited()
	case <-ctx.Done():
	}
	if context.Cause(ctx) != errStop {
		return errors.Join(p.Kill(), fmt.Errorf("its log ends with:\n%s", p.Tail(5)))
	}

	// systemd also accepts that SIGTERM ends a process that does not handle it yet.
	err = p.Stop(patience)
	accepted := strings.Fields(strings.Join(unit["SuccessExitStatus"], " "))
	if slices.Contains(accepted, strconv.Itoa(p.ExitCode())) || strings.Contains(fmt.Sprint(err), "signal: terminated") {
		return nil
	}
	return err
}

// awaitNotice reads a server's notices until the socket is closed.
func awaitNotice(socket net.PacketConn, ready func()) {
	message := make([]byte, 4096)
	for {
		n, _, err := socket.ReadFrom(message)
		if err != nil {
			return
		}
		if strings.Contains(string(message[:n]), "READY=1") {
			ready()
		}
	}
}

// find returns the services that a role has, or has had, on a machine. The role "host" has all.
func (d *systemd) find(machine, role string) map[string]*service {
	d.mu.Lock()
	defer d.mu.Unlock()

	found := map[string]*service{}
	for id, s := range d.services {
		if id.unit == restartUnit {
			continue
		}
		if id.machine == number(machine) && (role == "host" || id.unit == serverUnit || id.unit == fullName("flotilla-"+role)) {
			found[id.unit] = s
		}
	}
	return found
}

// byHand stops, starts or loses the services of a role.
func (d *systemd) byHand(verb, role, machine string) error {
	services := d.find(machine, role)
	if len(services) == 0 {
		return fmt.Errorf("no %s was started on %s", role, machine)
	}

	args := []string{machine, verb}
	if services[schedulerUnit] != nil || services[serverUnit] != nil {
		args = append(args, "--no-block") // it may need members that start later
	}
	for unit := range services {
		args = append(args, unit)
	}
	if verb != "lose" {
		return d.Control(args, new(string))
	}

	for _, s := range services {
		s.cancel(nil)
		<-s.done
	}
	data := d.site.disk(machine) + "/var/lib/flotilla"
	if role != "host" {
		data = filepath.Join(data, role)
	}
	return os.RemoveAll(data)
}

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func (s *service) running() bool { return s != nil && !closed(s.done) }

// await waits until the service is ready or has ended.
func (s *service) await(ctx context.Context) error {
	select {
	case <-s.ready:
		return nil
	case <-s.done:
		return s.failure
	case <-ctx.Done():
		return fmt.Errorf("the service has not started: %w", ctx.Err())
	}
}

func (s *service) stop() error {
	if !s.running() {
		return nil
	}
	s.cancel(errStop)
	<-s.done
	return s.failure
}
