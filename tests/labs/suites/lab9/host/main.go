package host

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
	"github.com/flotillakv/flotilla/tests/process"
)

// Solution is the student's part of the process.
type Solution struct {
	Open         machine.Open
	NewRaft      peer.NewRaft
	Transactions func() Transactions
}

const usage = `Usage:
  my-store cluster [flags]   run a scheduler and three stores, until Ctrl-C
  my-store serve [flags]     run one store

Each command lists its flags with -help.`

// Main executes the command line of the process and exits.
func Main(s Solution) {
	var err error
	switch command := append(os.Args, "")[1]; command {
	case "serve":
		err = serve(s, parseOptions())
	case "cluster":
		err = runCluster()
	default:
		exit(2, usage)
	}
	if err != nil {
		exit(1, "my-store: "+err.Error())
	}
	os.Exit(0)
}

func exit(code int, message string) {
	fmt.Fprintln(os.Stderr, message)
	os.Exit(code)
}

// parse reads the flags that follow the command, and exits if they are wrong.
func parse(flags *flag.FlagSet) {
	_ = flags.Parse(os.Args[2:]) // flag.ExitOnError
	if flags.NArg() > 0 {
		exit(2, fmt.Sprintf("%s takes only flags, but got %q", flags.Name(), flags.Arg(0)))
	}
}

// options are the settings of one store.
type options struct {
	dir, scheduler, addr, statusAddr string

	tick       time.Duration
	logLimit   uint64
	splitBytes int
	noSync     bool
}

func parseOptions() (o options) {
	flags := flag.NewFlagSet("my-store serve", flag.ExitOnError)
	flags.StringVar(&o.dir, "data-dir", "", "the directory of this store (required)")
	flags.StringVar(&o.scheduler, "scheduler", process.Loopback(process.SchedulerPort), "the scheduler's address")
	flags.StringVar(&o.addr, "addr", process.Loopback(process.StorePort), "the address for clients and other stores")
	flags.StringVar(&o.statusAddr, "status-addr", process.Loopback(0), "the address for /status, /metrics and /debug/pprof; port 0 picks a free port")
	flags.DurationVar(&o.tick, "tick", 50*time.Millisecond, "the time between two ticks; an election time-out has 10 to 20")
	flags.Uint64Var(&o.logLimit, "log-limit", 200, "the applied entries above which a log is compacted; 0 means never")
	flags.IntVar(&o.splitBytes, "split-bytes", 1<<20, "the size above which a region is split; 0 means never")
	flags.BoolVar(&o.noSync, "no-sync", false, "do not wait for the disk: the data survives kill -9, but not a power cut")
	parse(flags)
	switch {
	case o.dir == "" || o.addr == "" || o.statusAddr == "":
		exit(2, "my-store serve needs a -data-dir, and addresses that are not empty")
	case o.tick < time.Millisecond || o.splitBytes < 0:
		exit(2, "my-store serve needs a -tick of at least 1ms, and -split-bytes of at least 0")
	}
	return o
}

const electionTicks = 10

func (o options) config() machine.Config {
	c := machine.Config{
		Raft: raft.Config{
			ElectionTicks: electionTicks, ElectionTicksMax: 2 * electionTicks, HeartbeatTicks: 2, PreVote: true, CheckQuorum: true,
			MaxMessageBytes: 1 << 20, MaxInflightMessages: 256, Rand: rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())),
		},
		LogLimit: o.logLimit, SplitBytes: o.splitBytes, HeartbeatTicks: 10, LookupTicks: 50,
	}
	if o.splitBytes > 0 {
		c.SplitTicks = 20
	}
	return c
}
