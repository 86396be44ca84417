package host

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/flotillakv/flotilla/tests/process"
)

// runCluster runs a scheduler and three stores as child processes, until a signal comes or the
// scheduler ends. A store that ends is not restarted: that is left to the user.
func runCluster() error {
	self := os.Args[0]
	flags := flag.NewFlagSet("my-store cluster", flag.ExitOnError)
	dir := flags.String("data-dir", filepath.Join("data", "my-cluster"), "the directory for the data and the logs of all processes")
	flotilla := flags.String("flotilla", filepath.Join("bin", "flotilla"), "the binary that runs the scheduler")
	offset := flags.Int("port-offset", 0, "is added to all ports")
	parse(flags)
	address := func(port int) string { return process.Loopback(port + *offset) }
	scheduler := address(process.SchedulerPort)
	for i := range 3 {
		if err := checkFree(scheduler, address(process.StorePort+i), address(process.StatusPort+i)); err != nil {
			return err
		}
	}

	commands := []process.Command{{Name: "scheduler", Dir: *dir, Path: *flotilla, Args: []string{
		"scheduler", "--data-dir", filepath.Join(*dir, "scheduler"), "--client-urls", "http://" + scheduler,
		"--status-addr", address(process.SchedulerPort + 2), "--set", "schedule.merge-schedule-limit=0",
	}}}
	for i := range 3 {
		name := fmt.Sprint("store-", i+1)
		commands = append(commands, process.Command{Name: name, Dir: *dir, Path: self, Args: []string{
			"serve", "-data-dir", filepath.Join(*dir, name), "-scheduler", scheduler,
			"-addr", address(process.StorePort + i), "-status-addr", address(process.StatusPort + i),
		}})
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	fmt.Printf("The console is at http://%s/console/, and the logs are in %s. Ctrl-C ends the cluster.\n", scheduler, *dir)
	ended := make(chan *process.Process, len(commands))
	for _, c := range commands {
		p, err := process.Start(c)
		if err != nil {
			return err
		}
		defer func() { _ = p.Kill() }() // it may have ended already
		go func() {
			if line, err := p.Line(ctx); err == nil && p.Name != "scheduler" {
				fmt.Printf("%s (process %d): %s\n", p.Name, p.PID(), line)
			}
			<-p.Ended()
			ended <- p
		}()
	}
	return reportEnds(ctx, ended)
}

// checkFree keeps the new processes from mixing with others that have their addresses.
func checkFree(addrs ...string) error {
	for _, addr := range addrs {
		l, err := net.Listen("tcp", addr)
		if err != nil {
			return fmt.Errorf("%w\nA cluster, or a store that you started by hand, may still run. End it, or start a second cluster with\n"+
				"  bin/my-store cluster -port-offset 100 -data-dir data/other", err)
		}
		_ = l.Close() // it has accepted nothing
	}
	return nil
}

func reportEnds(ctx context.Context, ended <-chan *process.Process) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case p := <-ended:
			switch err := p.Exited(); {
			case ctx.Err() != nil: // Ctrl-C reaches the children, too
				return nil
			case p.Name == "scheduler":
				return cmp.Or(err, errors.New("the scheduler has ended"))
			case err != nil:
				fmt.Println(err)
			}
			fmt.Printf("%s has ended. To start it again, run in another terminal:\n  %s\n", p.Name, commandLine(p.Command))
		}
	}
}

// commandLine returns a command as a shell reads it.
func commandLine(c process.Command) string {
	words := append([]string{c.Path}, c.Args...)
	for i, word := range words {
		if strings.ContainsAny(word, " \t'\"\\$&;()<>|*?`") {
			words[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
	}
	return strings.Join(words, " ")
}
