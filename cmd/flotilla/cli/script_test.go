package cli

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/tests/process"
)

var update = flag.Bool("update", false, "rewrite the golden files of the scripts")

func TestMain(m *testing.M) {
	if !testlength.Race {
		// The scripts mostly wait for elections and heartbeats, so more of them than there are cores
		// can run at once. The command line is read later, and overrides this.
		_ = flag.Set("test.parallel", "5")
	}
	program := os.Args[0]
	testscript.Main(m, map[string]func(){"flotilla": func() {
		os.Args[0] = program // testscript has removed the directory, which the demo prints
		Main(Options{})
	}})
}

// quickScripts run with -short. With the race detector, racedScripts run too: between them they
// start each kind of server, and end it with a signal.
var (
	quickScripts = []string{"compact", "gateway", "json"}
	racedScripts = []string{"demo_txn", "lost_scheduler", "region_split_raw", "status"}
)

// scripts returns the files of the scripts to run.
func scripts(t *testing.T) (files []string) {
	if !testing.Short() {
		files, err := filepath.Glob("testdata/script/*.txtar")
		require.NoError(t, err)
		require.NotEmpty(t, files)
		return files
	}
	names := quickScripts
	if testlength.Race {
		names = slices.Concat(quickScripts, racedScripts)
	}
	for _, name := range names {
		files = append(files, "testdata/script/"+name+".txtar")
	}
	return files
}

// Every page is a script of commands as a user types them, with the exit code of
// each. Its clusters run on ports of their own: $OFFSET, $SCHEDULER.
func TestScripts(t *testing.T) {
	golden, err := filepath.Abs("testdata")
	if err != nil {
		t.Fatal(err)
	}
	if signal.Ignored(syscall.SIGHUP) {
		// Under nohup the scripts' processes would ignore the signal too. A handler is not inherited.
		signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	}
	testscript.Run(t, testscript.Params{
		Files:               scripts(t),
		RequireExplicitExec: true,
		UpdateScripts:       *update,
		Setup: func(e *testscript.Env) error {
			offset, err := process.FreeOffset(4)
			if err != nil {
				return err
			}
			e.Setenv("OFFSET", strconv.Itoa(offset))
			e.Setenv("SCHEDULER", process.Loopback(process.SchedulerPort+offset))
			e.Setenv("GATEWAY", process.Loopback(process.GatewayPort+offset))
			e.Setenv("SCHEDULER_STATUS", process.Loopback(process.SchedulerPort+2+offset))
			for i := range 3 {
				e.Setenv(fmt.Sprintf("STORE%d", i+1), process.Loopback(process.StorePort+offset+i))
				e.Setenv(fmt.Sprintf("STATUS%d", i+1), process.Loopback(process.StatusPort+offset+i))
			}
			e.Setenv("FLOTILLA_SCHEDULER", process.Loopback(process.SchedulerPort+offset))
			e.Setenv("UNUSED", process.Loopback(process.StorePort+offset+19)) // no script has that many stores
			// A process under the race detector would otherwise sleep for a second before it exits, and
			// report a race only if it exits by itself.
			e.Setenv("GORACE", "atexit_sleep_ms=0 halt_on_error=1")
			// Collections during its start would take a third of a short command's CPU time.
			e.Setenv("GOGC", "400")
			e.Setenv("GOLDEN", golden)
			// A script's home is /no-home, which only root can create.
			e.Setenv("XDG_STATE_HOME", filepath.Join(e.WorkDir, "state"))
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"exits":    exits,
			"ready":    awaitReady,
			"get":      get,
			"post":     post,
			"etcd":     callEtcd,
			"golden":   compareGolden,
			"damage":   damage,
			"term":     send(syscall.SIGTERM),
			"hangup":   send(syscall.SIGHUP),
			"idle":     idle,
			"await":    await,
			"capture":  capture,
			"until":    until,
			"prewrite": prewrite,
			"finish":   finish,
		},
	})
}

// exits CODE COMMAND... runs a command that must end with the code.
func exits(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exits code command...")
	}
	code := 0
	err := ts.Exec(args[1], args[2:]...)
	var exit *exec.ExitError
	switch {
	case errors.As(err, &exit):
		code = exit.ExitCode()
	case err != nil:
		ts.Fatalf("%v", err)
	}
	if strconv.Itoa(code) != args[0] {
		ts.Fatalf("%v ended with %d, not %s", args[1:], code, args[0])
	}
}

// ready ADDRESS... waits until the health pages there say so; ! ready, until they
// answer that they are not.
func awaitReady(ts *testscript.TestScript, neg bool, args []string) {
	for _, addr := range args {
		wait.NoError(ts, "the readiness of "+addr, func() error {
			response, err := http.Get("http://" + addr + "/readyz")
			if err != nil {
				return err
			}
			_ = response.Body.Close()
			if (response.StatusCode == http.StatusOK) == neg {
				return errors.New(response.Status)
			}
			return nil
		})
	}
}

// get URL... prints the responses to requests that must succeed.
func get(ts *testscript.TestScript, _ bool, urls []string) {
	for _, url := range urls {
		response, err := http.Get(url)
		ts.Check(err)
		_, err = io.Copy(ts.Stdout(), response.Body)
		ts.Check(errors.Join(err, response.Body.Close()))
		if response.StatusCode != http.StatusOK {
			ts.Fatalf("%s: %s", url, response.Status)
		}
	}
}

// post URL BODY sends a request that must succeed.
func post(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: post url body")
	}
	response, err := http.Post(args[0], "application/json", bytes.NewBufferString(args[1]))
	ts.Check(err)
	_ = response.Body.Close()
	if response.StatusCode != http.StatusOK {
		ts.Fatalf("%s: %s", args[0], response.Status)
	}
}

// etcd PATH BODY sends JSON to etcd's API at $ETCD until that succeeds, and prints the response.
func callEtcd(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: etcd path body")
	}

	url := "http://" + ts.Getenv("ETCD") + "/v3/" + args[0]
	wait.NoError(ts, url, func() error {
		response, err := http.Post(url, "application/json", strings.NewReader(args[1]))
		if err != nil {
			return err
		}
		defer response.Body.Close()

		if response.StatusCode != http.StatusOK {
			return errors.New(response.Status)
		}
		_, err = io.Copy(ts.Stdout(), response.Body)
		return err
	})
}

// golden NAME compares the last command's output with a file of testdata.
func compareGolden(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: golden name")
	}
	path, got := filepath.Join(ts.Getenv("GOLDEN"), args[0]), ts.ReadFile("stdout")
	if *update {
		ts.Check(os.WriteFile(path, []byte(got), 0o644))
		return
	}
	want, err := os.ReadFile(path)
	ts.Check(err)
	if got != string(want) {
		ts.Fatalf("the output is not %s (-update rewrites it):\n%s", args[0], got)
	}
}

// damage FILE OFFSET flips a bit.
func damage(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: damage file offset")
	}
	matches, err := filepath.Glob(ts.MkAbs(args[0]))
	ts.Check(err)
	offset, err := strconv.Atoi(args[1])
	ts.Check(err)
	if len(matches) == 0 {
		ts.Fatalf("no file %s", args[0])
	}
	text, err := os.ReadFile(matches[0])
	ts.Check(err)
	text[offset] ^= 1
	ts.Check(os.WriteFile(matches[0], text, 0o600))
}

// send is the command that sends a signal to the background commands that have its only
// argument, a word, in their arguments.
func send(s os.Signal) func(*testscript.TestScript, bool, []string) {
	return func(ts *testscript.TestScript, neg bool, args []string) {
		if neg || len(args) != 1 {
			ts.Fatalf("wants one word")
		}
		for _, c := range ts.BackgroundCmds() {
			if slices.ContainsFunc(c.Args, func(arg string) bool { return strings.Contains(arg, args[0]) }) {
				_ = c.Process.Signal(s) // it may have ended long ago
			}
		}
	}
}

// idle COUNT ADDRESS... opens connections to each address, on which nothing is ever said.
func idle(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: idle count address...")
	}
	count, err := strconv.Atoi(args[0])
	ts.Check(err)
	for _, addr := range args[1:] {
		for range count {
			conn, err := net.Dial("tcp", addr)
			ts.Check(err)
			ts.Defer(func() { conn.Close() })
		}
	}
}

// await FILE TEXT waits until the file holds the text.
func await(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: await file text")
	}
	wait.NoError(ts, fmt.Sprintf("%s holds %q", args[0], args[1]), func() error {
		text, err := os.ReadFile(ts.MkAbs(args[0]))
		if err == nil && !strings.Contains(string(text), args[1]) {
			return fmt.Errorf("it holds: %s", text)
		}
		return err
	})
}

// until REGEXP COMMAND... runs a command until its output matches.
func until(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: until regexp command...")
	}
	want := regexp.MustCompile(args[0])
	wait.NoError(ts, fmt.Sprintf("the output matches %q", args[0]), func() error {
		err := ts.Exec(args[1], args[2:]...)
		if err == nil && !want.MatchString(ts.ReadFile("stdout")) {
			err = errors.New("no match")
		}
		if err != nil {
			time.Sleep(150 * time.Millisecond) //sleep: each attempt starts a process, which is expensive
		}
		return err
	})
}

// capture VARIABLE REGEXP takes the first group of the match in the last output.
func capture(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: capture variable regexp")
	}
	found := regexp.MustCompile(args[1]).FindStringSubmatch(ts.ReadFile("stdout"))
	if len(found) != 2 {
		ts.Fatalf("no match for %q in the output", args[1])
	}
	ts.Setenv(args[0], found[1])
}
